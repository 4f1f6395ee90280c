package axl

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/operation"
	"muster/internal/outside"
)

// examineTime bounds each step.
const examineTime = 15 * time.Second

// Examine goes the way of a synchronisation with each server, step by step, to the first that fails.
func (m *Manager) Examine(ctx context.Context) []operation.Step {
	servers, _ := parseServers(m.account().Servers) // they were checked when they were set
	all := []operation.Step{}
	ctx = outside.AsTest(ctx)
	for _, server := range servers {
		m.examine(ctx, server, func(what string, do func(context.Context) (string, error)) bool {
			ctx, cancel := context.WithTimeout(ctx, examineTime)
			defer cancel()
			begun := time.Now()
			result, err := do(ctx)
			if err != nil {
				result = err.Error()
				if fault.CodeOf(err) != fault.Internal && fault.CodeOf(err) != fault.Timeout {
					result = fault.Public(err)
				}
			}
			all = append(all, operation.Step{Server: server, Step: what, OK: err == nil, Result: result, Milliseconds: time.Since(begun).Milliseconds()})
			return err == nil
		})
	}
	return all
}

func (m *Manager) examine(ctx context.Context, server string, step func(string, func(context.Context) (string, error)) bool) {
	if via := m.hub.Via(&url.URL{Scheme: "https", Host: server}); via != "" {
		step("proxy", func(context.Context) (string, error) { return via, nil })
		m.examineInterface(server, step)
		return
	}
	host, port, _ := net.SplitHostPort(server)
	addresses := []string{host}
	if net.ParseIP(host) == nil && !step("DNS", func(ctx context.Context) (_ string, err error) {
		addresses, err = net.DefaultResolver.LookupHost(ctx, host)
		return strings.Join(addresses, ", "), err
	}) {
		return
	}
	var conn net.Conn
	if !step("TCP", func(ctx context.Context) (_ string, err error) {
		for _, a := range addresses {
			if conn, err = sockets.Dial(ctx, "tcp", net.JoinHostPort(a, port)); err == nil {
				return conn.RemoteAddr().String(), nil
			}
		}
		return "", err
	}) {
		return
	}
	defer conn.Close()
	how, err := trust(server, m.account().Certificate)
	if !step("TLS", func(ctx context.Context) (string, error) {
		if err != nil {
			return "", err
		}
		secure, err := m.hub.TLS().Connect(ctx, conn, how)
		if err != nil {
			return "", err
		}
		s := secure.ConnectionState()
		return fmt.Sprintf("%s, certificate valid until %s", tls.VersionName(s.Version), s.PeerCertificates[0].NotAfter.Format(time.DateOnly)), nil
	}) {
		return
	}
	m.examineInterface(server, step)
}

// examineInterface tells what the server's answer to one request says of each step.
func (m *Manager) examineInterface(server string, step func(string, func(context.Context) (string, error)) bool) {
	user, password, missing := m.login()
	c := m.newClient(user, password, nil)
	c.only = server
	defer c.Close()
	var answer error
	if !step("HTTP", func(ctx context.Context) (string, error) {
		if missing != nil { // an anonymous request, whose rejection says nothing about credentials
			answer = c.negotiate(ctx, server)
		} else {
			answer = c.exchange(ctx, func(context.Context) error { return nil })
		}
		if fault.Is(answer, fault.Unauthorized) || fault.Is(answer, fault.Forbidden) || answer == nil {
			return "the AXL service responds", nil
		}
		return "", answer
	}) {
		return
	}
	if !step("credentials", func(context.Context) (string, error) {
		if missing != nil {
			return "", missing
		}
		if fault.Is(answer, fault.Unauthorized) {
			return "", answer
		}
		return user, nil
	}) {
		return
	}
	if !step("role", func(context.Context) (string, error) {
		return "release " + c.Release + ", AXL schema " + c.Schema, answer
	}) {
		return
	}
	step("users", func(ctx context.Context) (string, error) {
		var some struct{}
		if err := c.call(ctx, "listUser", "<searchCriteria><userid>%</userid></searchCriteria>"+tags+"<first>1</first>", &some); err != nil {
			return "", err
		}
		return fmt.Sprintf("%d users found", c.Count(ctx)), nil
	})
}
