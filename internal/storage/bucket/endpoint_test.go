package bucket

import (
	"context"
	"net"
	"testing"
	"time"
)

// TestAmazonEndpoints checks the host names that the guide gives for firewalls. It sends no request.
func TestAmazonEndpoints(t *testing.T) {
	const private = "bucket.vpce-1a2b3c4d-5e6f.s3.eu-central-1.vpce.amazonaws.com"
	for host, contacted := range map[string]string{
		"s3.eu-central-1.amazonaws.com": "files.s3.dualstack.eu-central-1.amazonaws.com",
		private:                         "files." + private,
	} {
		b, err := Open(Place{Address: "https://" + host + "/files", Region: "eu-central-1", Key: "key", Secret: "secret access key"})
		if err != nil {
			t.Fatal(err)
		}
		b.http.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }

		u, err := b.core.PresignedGetObject(t.Context(), b.name, "a", time.Minute, nil)
		if err != nil || u.Host != contacted {
			t.Errorf("%s: %v, %v", host, u, err)
		}
	}
}
