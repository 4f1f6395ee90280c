package http

import (
	"cmp"
	"context"
	nethttp "net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"muster/edges"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/process/metric"
	"muster/monitor"
)

// Health is what the health pages show.
type Health interface {
	// Live returns nil while the process works at all, even if it waits.
	Live() error
	// Verdict reports whether this node serves clients, and what is wrong in the cluster.
	Verdict() monitor.NodeVerdict
	// Replication asks the nodes for their state.
	Replication(ctx context.Context) (adminapi.Replication, error)
}

// healthTime is how long the replication page waits for nodes that do not answer.
const healthTime = 3 * time.Second

// Authorizer returns nil if a request may see the metrics and the details of the health pages.
type Authorizer func(*nethttp.Request) error

// Public returns the handler of the HTTPS listener. samples is called for each scrape and must not block.
func Public(h Health, authorize Authorizer, samples func() []metric.Sample, others ...edges.Route) nethttp.Handler {
	mux := nethttp.NewServeMux()
	mux.Handle("GET /health/live", authorize.healthPage(h, live))
	mux.Handle("GET /health/ready", authorize.healthPage(h, ready))
	mux.Handle("GET /health/replication", authorize.healthPage(h, replication))
	mux.Handle("GET /metrics", authorize.only(metrics(samples)))
	for _, r := range others {
		if r.Large {
			r.Handler = unbounded(r.Handler)
		}
		mux.Handle(r.Pattern, r.Handler)
	}
	return secured(mux)
}

// secured sets the headers that every answer of the public listener has.
func secured(h nethttp.Handler) nethttp.Handler {
	return nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		head := w.Header()
		head.Set("X-Content-Type-Options", "nosniff")
		head.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
		head.Set("Cache-Control", "no-store")
		head.Set("Strict-Transport-Security", "max-age=31536000")
		h.ServeHTTP(w, r)
	})
}

// only refuses the requests that are not authorized.
func (authorize Authorizer) only(next nethttp.Handler) nethttp.Handler {
	return nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		if err := authorize(r); err != nil {
			w.Header().Set("WWW-Authenticate", "Bearer")
			writeError(w, err)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// healthAnswer is the result of a health page.
type healthAnswer struct {
	code    int
	ok      bool
	details any
}

// healthPage gives everybody a page's status code and a one-word status, and authorized requests its details.
func (authorize Authorizer) healthPage(h Health, page func(*nethttp.Request, Health) healthAnswer) nethttp.Handler {
	return nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		answer := page(r, h)
		if answer.code >= nethttp.StatusInternalServerError {
			w.Header().Set("Retry-After", retryAfter)
		}

		if authorize(r) == nil {
			writeJSON(w, answer.code, answer.details)
			return
		}
		w.Header().Set("WWW-Authenticate", "Bearer")
		writeJSON(w, answer.code, state{Status: statusWord(answer.ok)})
	})
}

// state is the answer of the live and ready pages.
type state struct {
	Status string          `json:"status"` // "ok" or "unavailable"
	Reason string          `json:"reason,omitempty"`
	Faults []monitor.Fault `json:"faults,omitempty"`
}

func statusWord(ok bool) string {
	if ok {
		return "ok"
	}
	return "unavailable"
}

func statusCode(ok bool) int {
	if ok {
		return nethttp.StatusOK
	}
	return nethttp.StatusServiceUnavailable
}

func stateAnswer(ok bool, reason string, faults []monitor.Fault) healthAnswer {
	if ok {
		reason = ""
	}
	return healthAnswer{statusCode(ok), ok, state{statusWord(ok), reason, faults}}
}

func failedAnswer(err error) healthAnswer {
	code := fault.CodeOf(err)
	return healthAnswer{Status(code), false, adminapi.Error{Code: code.String(), Text: fault.Public(err)}}
}

func live(_ *nethttp.Request, h Health) healthAnswer {
	if err := h.Live(); err != nil {
		return stateAnswer(false, fault.Public(err), nil)
	}
	return stateAnswer(true, "", nil)
}

func ready(_ *nethttp.Request, h Health) healthAnswer {
	v := h.Verdict()
	return stateAnswer(v.Ready, v.Reason, v.Faults)
}

// replication answers 200 whatever the nodes report; with the parameter strict, 503 if this node has a problem.
func replication(r *nethttp.Request, h Health) healthAnswer {
	query := r.URL.Query()
	strict, err := strconv.ParseBool(cmp.Or(query.Get("strict"), strconv.FormatBool(query.Has("strict"))))
	if err != nil {
		return failedAnswer(fault.New(fault.BadRequest, "health.replication", "strict", "the query parameter strict must be 1 or 0"))
	}

	ctx, cancel := context.WithTimeout(r.Context(), healthTime)
	defer cancel()
	v, err := h.Replication(ctx)
	if err != nil {
		return failedAnswer(err)
	}

	ok := len(v.Problems) == 0
	if !strict {
		v.Problems = nil
	}
	return healthAnswer{statusCode(ok || !strict), ok, v}
}

// metrics renders the samples and the Go runtime's own in the Prometheus text format.
func metrics(samples func() []metric.Sample) nethttp.Handler {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collector(samples), collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return promhttp.HandlerFor(reg, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: 4, Timeout: 10 * time.Second})
}

// collector makes a Prometheus collector of a function that returns samples.
type collector func() []metric.Sample

// Describe implements prometheus.Collector; describing nothing makes it an unchecked one.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	for _, s := range c() {
		names, values := make([]string, len(s.Labels)), make([]string, len(s.Labels))
		for i, l := range s.Labels {
			names[i], values[i] = l.Name, l.Value
		}
		kind := prometheus.GaugeValue
		if s.Counter {
			kind = prometheus.CounterValue
		}
		desc := prometheus.NewDesc(s.Name, s.Help, names, nil)
		m, err := prometheus.NewConstMetric(desc, kind, s.Value, values...)
		if err != nil {
			m = prometheus.NewInvalidMetric(desc, err)
		}
		out <- m
	}
}
