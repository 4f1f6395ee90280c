package bucket

import (
	"context"
	"net"
	"testing"
	"time"
)

// TestAmazonEndpointIsKept only computes URLs, and sends no request.
func TestAmazonEndpointIsKept(t *testing.T) {
	for _, host := range []string{"s3.eu-central-1.amazonaws.com", "s3.dualstack.eu-central-1.amazonaws.com"} {
		b, err := Open(Place{Address: "https://" + host + "/files", Region: "eu-central-1", Key: "key", Secret: "secret access key"})
		if err != nil {
			t.Fatal(err)
		}
		b.http.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }

		u, err := b.core.PresignedGetObject(t.Context(), b.name, "a", time.Minute, nil)
		if err != nil || u.Host != "files."+host {
			t.Errorf("%s: %v, %v", host, u, err)
		}
	}
}
