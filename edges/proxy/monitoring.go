package proxy

import (
	"net/netip"
	"time"

	"muster/internal/process/metric"
	"muster/monitor/health"
)

const (
	logInterval = 10 * time.Second // between log lines about rejected connections
	alarmPeriod = 2 * time.Minute  // after the last of them
)

type rejection struct {
	at   time.Time
	peer netip.Addr
	port uint16
}

func (t *Trust) reject(peer netip.Addr, port uint16, err error) {
	t.rejected.Add(1)
	last := t.lastRejection.Load()
	if (last == nil || time.Since(last.at) > logInterval) && t.lastRejection.CompareAndSwap(last, &rejection{time.Now(), peer, port}) {
		t.logger.Warn("proxy_header_rejected", "proxy", peer.String(), "port", port, "error", err)
	}
}

// Alarms implements health.Reporter.
func (t *Trust) Alarms() []health.Alarm {
	last := t.lastRejection.Load()
	if last == nil || time.Since(last.at) > alarmPeriod || !t.requiresHeader(last.peer, last.port) {
		return nil
	}
	return []health.Alarm{alarmHeader.Alarm(textProxyHeader.Text(
		last.peer, last.port))}
}

// Metrics implements metric.Source.
func (t *Trust) Metrics() []metric.Sample {
	return []metric.Sample{
		metric.Counter("muster_proxy_connections_total", "Connections accepted with a PROXY protocol header.", float64(t.accepted.Load())),
		metric.Counter("muster_proxy_rejected_total", "Connections closed because the required PROXY protocol header was missing or invalid.", float64(t.rejected.Load())),
		metric.Counter("muster_proxy_forwarded_requests_total", "HTTP requests whose client IP address came from X-Forwarded-For.", float64(t.requests.Load())),
	}
}
