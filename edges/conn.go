package edges

import (
	"context"
	"net"
)

type connKey struct{}

// WithConn is an http.Server.ConnContext that lets handlers find their request's connection.
func WithConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// ConnOf returns the connection that WithConn has stored, or nil.
func ConnOf(ctx context.Context) net.Conn {
	c, _ := ctx.Value(connKey{}).(net.Conn)
	return c
}
