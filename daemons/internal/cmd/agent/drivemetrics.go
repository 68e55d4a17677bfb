package agent

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver"
	"github.com/go-cyborg/cyborg/nvme"
)

// driveMetrics say where the NVMe drives of the host stand and how their erases ended.
type driveMetrics struct {
	total   *prometheus.CounterVec
	seconds *prometheus.HistogramVec
	driver  atomic.Pointer[nvmedriver.Driver] // nil on a host without the driver

	states, progress, age, stalled, waiting, retries, undelivered *prometheus.Desc
}

func newDriveMetrics(registry prometheus.Registerer) *driveMetrics {
	m := &driveMetrics{
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "cyborg_nvme_cleanup_total", Help: "Erases of NVMe drives that have ended, by result, method and what kept one from a good end.",
		}, []string{"result", "method", "cause"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "cyborg_nvme_cleanup_seconds", Help: "Time that erases of NVMe drives took.", Buckets: []float64{1, 5, 15, 60, 300, 900, 3600},
		}, []string{"method"}),
		states: prometheus.NewDesc("cyborg_nvme_devices", "NVMe drives of the host by device_state; new is a drive that is not stored.", []string{"state"}, nil),
		progress: prometheus.NewDesc("cyborg_nvme_cleanup_progress_ratio", "How far the erase of a drive is, 0 to 1.",
			[]string{"address"}, nil),
		age: prometheus.NewDesc("cyborg_nvme_cleanup_pending_age_seconds", "How long a drive has waited for its erase.", []string{"address"}, nil),
		stalled: prometheus.NewDesc("cyborg_nvme_cleanup_stalled", "1 for a drive whose erase has not moved on for minutes.",
			[]string{"address"}, nil),
		waiting: prometheus.NewDesc("cyborg_nvme_drives_waiting", "Drives that the rules select and that are given to nobody until an operator acts.", nil, nil),
		retries: prometheus.NewDesc("cyborg_nvme_cleanup_retries_total",
			"Attempts to erase a drive that began again: begin and finish wait for the conductor, drive for the drive or who uses it.", []string{"stage"}, nil),
		undelivered: prometheus.NewDesc("cyborg_nvme_finish_undelivered", "Drives whose erase has ended and that the conductor still takes for unclean.", nil, nil),
	}
	registry.MustRegister(m)
	return m
}

// watch takes the numbers from the NVMe driver, if there is one.
func (m *driveMetrics) watch(made []agent.Driver) {
	for _, d := range made {
		if drives, ok := d.(*nvmedriver.Driver); ok {
			m.driver.Store(drives)
		}
	}
}

// ended counts an attempt.
func (m *driveMetrics) ended(e nvmedriver.Erasure) {
	m.total.WithLabelValues(e.Result, string(e.Method), e.Cause).Inc()
	m.seconds.WithLabelValues(string(e.Method)).Observe(e.Finished.Sub(e.Started).Seconds())
}

// Describe implements [prometheus.Collector].
func (m *driveMetrics) Describe(to chan<- *prometheus.Desc) {
	m.total.Describe(to)
	m.seconds.Describe(to)
	for _, d := range []*prometheus.Desc{m.states, m.progress, m.age, m.stalled, m.waiting, m.retries, m.undelivered} {
		to <- d
	}
}

// Collect implements [prometheus.Collector]. A host without the driver has no numbers of drives.
func (m *driveMetrics) Collect(to chan<- prometheus.Metric) {
	driver := m.driver.Load()
	if driver == nil {
		return
	}
	m.total.Collect(to)
	m.seconds.Collect(to)
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	for stage, n := range driver.Retries() {
		to <- prometheus.MustNewConstMetric(m.retries, prometheus.CounterValue, float64(n), stage)
	}
	states, waiting, undelivered := map[nvme.State]int{}, 0, 0
	for _, s := range driver.Drives() {
		states[s.State]++
		if s.Undelivered {
			undelivered++
		}
		switch {
		case s.Doing == nvmedriver.DoingErase:
			gauge(m.progress, s.Progress, s.Address)
			stalled := 0.0
			if s.Stalled {
				stalled = 1
			}
			gauge(m.stalled, stalled, s.Address)
		case s.State == "" && s.Doing == "" && s.Reason != "", s.State == nvme.Failed:
			waiting++
		}
		if s.State == nvme.PendingCleaning {
			gauge(m.age, time.Since(s.Since).Seconds(), s.Address)
		}
	}
	for _, s := range nvme.States() {
		gauge(m.states, float64(states[s]), string(s))
	}
	gauge(m.states, float64(states[""]), "new")
	gauge(m.waiting, float64(waiting))
	gauge(m.undelivered, float64(undelivered))
}
