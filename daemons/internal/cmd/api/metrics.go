package api

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/api/admission"
)

// metrics holds the API's Prometheus metrics.
type metrics struct {
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
	events   *prometheus.CounterVec
}

// Observe configures the API to export metrics and to write one access log line per request.
func Observe(settings *api.Config, registry prometheus.Registerer, access *slog.Logger) {
	m := newMetrics(registry)
	settings.Answered = m.newAccessLogger(access)
	settings.Happened = m.countEvent

	refused := newRefusedStarts()
	registry.MustRegister(refused)
	settings.RefusedStart = refused.add

	if settings.Budget != nil {
		registerBudgetMetrics(registry, settings.Budget)
	}
}

func registerBudgetMetrics(registry prometheus.Registerer, budget *admission.Budget) {
	for _, reason := range admission.Reasons() {
		registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name:        "cyborg_api_refusals_total",
			Help:        "Requests refused and connections closed because of a limit, by reason.",
			ConstLabels: prometheus.Labels{"reason": string(reason)},
		}, func() float64 { return float64(budget.Refusals(reason)) }))
	}

	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "cyborg_api_budget_bytes",
		Help: "Size of the budget for requests and connections.",
	}, func() float64 { return float64(budget.Size()) }))

	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "cyborg_api_budget_used_bytes",
		Help: "Part of the budget that requests and connections hold.",
	}, func() float64 { return float64(budget.Used()) }))
}

func newMetrics(registry prometheus.Registerer) *metrics {
	m := &metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "cyborg_api_requests_total",
			Help: "Requests to the REST API by method, collection and status.",
		}, []string{"method", "resource", "code"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "cyborg_api_request_seconds",
			Help:    "Duration of REST API requests.",
			Buckets: prometheus.DefBuckets,
		}, []string{"method", "resource"}),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "cyborg_api_events_total",
			Help: "Problems that are not visible in API responses: row_left_out (a list omitted a corrupt row), " +
				"managed_unseen (a service read a bound ARQ with managed: false below microversion 2.4, as every rebuild or shelve does), " +
				"list_aborted (the server or the client cut off a list after its status 200).",
		}, []string{"event"}),
	}

	for _, e := range []api.Event{api.RowLeftOut, api.ManagedUnseen, api.ListAborted} {
		m.events.WithLabelValues(string(e)) // export zero, so that alerts see the first increase
	}

	m.requests.WithLabelValues(http.MethodGet, "accelerator_requests", strconv.Itoa(http.StatusConflict)) // likewise, for refused starts
	registry.MustRegister(m.requests, m.seconds, m.events)
	return m
}

func (m *metrics) countEvent(e api.Event) { m.events.WithLabelValues(string(e)).Inc() }

// newAccessLogger returns a callback that counts a request and logs it with its request ID and caller.
func (m *metrics) newAccessLogger(log *slog.Logger) func(context.Context, *http.Request, api.Answer) {
	return func(ctx context.Context, r *http.Request, a api.Answer) {
		method := knownMethod(r.Method)
		resource := cmp.Or(a.Resource, "other")
		m.requests.WithLabelValues(method, resource, strconv.Itoa(a.Status)).Inc()
		m.seconds.WithLabelValues(method, resource).Observe(a.Took.Seconds())
		log.InfoContext(ctx, a.Request, "status", a.Status, "len", a.Bytes, "seconds", a.Took.Seconds(), "client", r.RemoteAddr)
	}
}

// knownMethod maps nonstandard HTTP methods to "other", so that clients cannot create unlimited label values.
func knownMethod(method string) string {
	switch method {
	case http.MethodGet, http.MethodPost, http.MethodPatch, http.MethodDelete, http.MethodPut, http.MethodHead, http.MethodOptions:
		return method
	}
	return "other"
}
