package api

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/api/admission"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

// Connection limits. Python Cyborg accepts header lines of 16 KiB, which a token with a large catalog can fill.
const (
	maxHeader       = 64 << 10
	headerTimeout   = 10 * time.Second
	requestTimeout  = time.Minute // time to read the header and body
	responseTimeout = time.Minute // time for the client to read the response
	idleTimeout     = 75 * time.Second
)

// listenAddress returns the API's address in the format of [service.Listen].
func listenAddress(cfg *config.Config) string {
	if path := cfg.String("api", "unix_socket"); path != "" {
		return "unix:" + path
	}
	return net.JoinHostPort(cfg.String("api", "host_ip"), strconv.FormatInt(cfg.Int("api", "port"), 10))
}

// listen opens the listener, with the configured connection limit and TLS.
func listen(cfg *config.Config, budget *admission.Budget) (net.Listener, error) {
	secure, err := tlsConfig(cfg)
	if err != nil {
		return nil, err
	}

	l, err := service.Listen(listenAddress(cfg))
	if err != nil {
		return nil, err
	}

	if !needsTokens(cfg) {
		if err := api.CheckListener(api.NoAuth(), l.Addr()); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}

	return &admission.Listener{Listener: l, Budget: budget, MaxConnections: int(cfg.Int("api", "max_connections")), TLS: secure}, nil
}

// checkListener validates the listener options. It does not check whether the address is in use.
func checkListener(cfg *config.Config) error {
	_, err := tlsConfig(cfg)
	ip := net.ParseIP(cfg.String("api", "host_ip"))
	if cfg.String("api", "unix_socket") == "" && ip != nil && !needsTokens(cfg) {
		err = errors.Join(err, api.CheckListener(api.NoAuth(), &net.TCPAddr{IP: ip, Port: int(cfg.Int("api", "port"))}))
	}
	return err
}

// tlsConfig returns the server's TLS configuration, or nil for plain HTTP.
func tlsConfig(cfg *config.Config) (*tls.Config, error) {
	if !cfg.Bool("api", "enable_ssl_api") {
		return nil, nil
	}

	certificate := cfg.String("ssl", "cert_file")
	key := cfg.String("ssl", "key_file")
	if certificate == "" || key == "" {
		return nil, fmt.Errorf("%s: [api] enable_ssl_api needs [ssl] cert_file and key_file", cfg.Origin("api", "enable_ssl_api"))
	}

	pair, err := tls.LoadX509KeyPair(certificate, key)
	if err != nil {
		return nil, fmt.Errorf("%s: [ssl] cert_file %s with key_file %s: %w", cfg.Origin("ssl", "cert_file"), certificate, key, err)
	}

	out := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{pair}}
	if file := cfg.String("ssl", "ca_file"); file != "" {
		pem, err := os.ReadFile(file)
		out.ClientCAs = x509.NewCertPool()
		out.ClientAuth = tls.RequireAndVerifyClientCert
		if err == nil && !out.ClientCAs.AppendCertsFromPEM(pem) {
			err = errors.New("the file contains no certificate")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: [ssl] ca_file %s: %w", cfg.Origin("ssl", "ca_file"), file, err)
		}
	}

	return out, nil
}

// newServerPart returns the part that serves the API. At shutdown it waits for requests in progress.
func newServerPart(cfg *config.Config, l net.Listener, handler http.Handler, log *slog.Logger) service.Part {
	log.Info("serving the REST API", "address", l.Addr().String(), "tls", cfg.Bool("api", "enable_ssl_api"))

	server := &http.Server{
		Handler:           withResponseTimeout(handler),
		MaxHeaderBytes:    maxHeader,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       requestTimeout,
		IdleTimeout:       idleTimeout,
	}
	admission.ConfigureServer(server)

	return service.Server("api", l, server, log)
}

// withResponseTimeout limits the time a client may take to read the response. Only time spent in writes counts,
// because programming a device or reading a long list from the database can take longer.
func withResponseTimeout(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(&deadlineWriter{ResponseWriter: w, remaining: responseTimeout}, r)
	})
}

type deadlineWriter struct {
	http.ResponseWriter
	remaining time.Duration
}

// WriteHeader implements [http.ResponseWriter].
func (w *deadlineWriter) WriteHeader(status int) {
	w.setDeadline()
	w.ResponseWriter.WriteHeader(status)
}

// Write implements [http.ResponseWriter].
func (w *deadlineWriter) Write(p []byte) (int, error) {
	deadline := w.setDeadline()
	n, err := w.ResponseWriter.Write(p)
	w.remaining = time.Until(deadline)
	return n, err
}

func (w *deadlineWriter) setDeadline() time.Time {
	deadline := time.Now().Add(w.remaining)
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(deadline) // test recorders do not support deadlines
	return deadline
}
