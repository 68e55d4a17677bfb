package api

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
)

// metrics are the API's own, prefix cyborg_.
type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	events   *prometheus.CounterVec
}

// Observe has an API count its answers and what happens in it, and write a line of the access log for each request.
func Observe(settings *api.Config, registry prometheus.Registerer, access *slog.Logger) {
	m := newMetrics(registry)
	settings.Answered, settings.Happened = m.answered(access), m.happened
}

func newMetrics(registry prometheus.Registerer) *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "cyborg_api_requests_total", Help: "Requests to the REST API by method, collection and status.",
		}, []string{"method", "resource", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "cyborg_api_request_seconds", Help: "Time that requests to the REST API took.", Buckets: prometheus.DefBuckets,
		}, []string{"method", "resource"}),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "cyborg_api_events_total", Help: "What operators should know of and no answer tells: row_left_out, managed_unseen.",
		}, []string{"event"}),
	}
	for _, e := range []api.Event{api.RowLeftOut, api.ManagedUnseen} {
		m.events.WithLabelValues(string(e)) // an alert needs the zero before the first
	}
	registry.MustRegister(m.requests, m.seconds, m.events)
	return m
}

func (m *metrics) happened(e api.Event) { m.events.WithLabelValues(string(e)).Inc() }

// answered counts a request and writes the access log: one line for each, with the ids of the request and its caller.
func (m *metrics) answered(log *slog.Logger) func(context.Context, *http.Request, api.Answer) {
	return func(ctx context.Context, r *http.Request, a api.Answer) {
		method, resource := knownMethod(r.Method), cmp.Or(a.Resource, "other")
		m.requests.WithLabelValues(method, resource, strconv.Itoa(a.Status)).Inc()
		m.seconds.WithLabelValues(method, resource).Observe(a.Took.Seconds())
		log.InfoContext(ctx, r.Method+" "+r.URL.RequestURI(), "status", a.Status, "len", a.Bytes, "seconds", a.Took.Seconds(), "client", r.RemoteAddr)
	}
}

// knownMethod bounds the values of a label: a client may send any word.
func knownMethod(method string) string {
	switch method {
	case http.MethodGet, http.MethodPost, http.MethodPatch, http.MethodDelete, http.MethodPut, http.MethodHead, http.MethodOptions:
		return method
	}
	return "other"
}
