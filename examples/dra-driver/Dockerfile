FROM scratch
COPY dra-driver /dra-driver
ENTRYPOINT ["/dra-driver"]
