package service

import (
	"net"
	"net/http"
	"net/url"
	"strings"
)

// IsLoopback reports whether host[:port] names this machine. It resolves no names, because any web site can point its
// own name at 127.0.0.1. It ignores the port, which a tunnel can change.
func IsLoopback(address string) bool {
	host := (&url.URL{Host: address}).Hostname()
	return strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// RequireLoopbackHost refuses requests whose Host header names another machine. A web site could otherwise use a local
// browser to reach a handler that has no login. Browsers always send the header, but HTTP/1.0 probes may omit it.
func RequireLoopbackHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != "" && !IsLoopback(r.Host) {
			http.Error(w, "The Host header must be localhost or a loopback address. Use ssh -L from another machine.", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}
