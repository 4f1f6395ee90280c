// Package bucket stores large files in an S3-compatible object store.
//
// Callers: feature/filetransfer/files and internal/storage/backupstore. Invariants: uploads are atomic; memory use does not grow with file
// size; only the configured endpoint is contacted, through the proxy if one is set, and only with the configured key; a
// stalled store causes an error within minutes.
package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/outside"
	"muster/internal/security/fips"
	"muster/internal/security/tlspolicy"
)

const (
	dialTime  = 5 * time.Second
	stallTime = time.Minute // for the store to take or give the next piece, or to answer when it has all
	idleTime  = 30 * time.Second
	tries     = 4        // of a request that may be sent again
	partSize  = 16 << 20 // bytes that are sent at once
	maxParts  = 10_000   // of one file, by the protocol
)

// Place is where a bucket is and how it opens.
type Place struct {
	Address     string // https://s3.example.com/bucket
	Region      string // "": the store is asked
	Key, Secret string
	Authorities string       // PEM of those by whom the store is trusted; "": the system's
	Protected   bool         // another cluster may own the objects: nothing is deleted (fsm/restore.Pending)
	Hub         *outside.Hub // provides the proxy; nil: none
}

var errProtected = fault.New(fault.NotAllowed, "bucket.remove", "", "a restored cluster deletes nothing in the bucket until muster backup confirm-restore is run")

var validBucket = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)

// Parse takes the address of a bucket apart.
func Parse(address string) (store *url.URL, name string, err error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, "", errors.New("must be as https://s3.example.com/BUCKET")
	}
	name = strings.Trim(u.Path, "/")
	if !validBucket.MatchString(name) {
		return nil, "", errors.New("must end with the name of a bucket, as https://s3.example.com/BUCKET")
	}
	return &url.URL{Scheme: u.Scheme, Host: u.Host}, name, nil
}

// Bucket is an open bucket. It is safe for concurrent use.
type Bucket struct {
	place Place
	store *url.URL
	name  string
	http  *transport
	core  *minio.Core
}

// Open returns a bucket, without asking for it.
func Open(p Place) (*Bucket, error) {
	store, name, err := Parse(p.Address)
	if err != nil {
		return nil, fault.New(fault.NotAcceptable, "bucket.open", p.Address, "the S3 bucket URL "+err.Error())
	}
	// Signature Version 4 uses the secret, with a prefix, as an HMAC key. Without credentials, nothing is signed.
	if err := fips.Refuse("this S3 secret key", "fewer than 10 characters", "create a longer one"); err != nil && p.Secret != "" && len("AWS4"+p.Secret) < fips.MinHMACKey {
		return nil, err
	}
	b := &Bucket{place: p, store: store, name: name}
	b.http = &transport{Transport: p.Hub.Transport(tlspolicy.Link{CAs: p.Authorities})}
	b.http.DialContext, b.http.TLSHandshakeTimeout, b.http.ResponseHeaderTimeout, b.http.IdleConnTimeout = dial, dialTime, stallTime, idleTime
	b.http.MaxIdleConnsPerHost, b.http.DisableCompression, b.http.WriteBufferSize, b.http.ReadBufferSize = 16, true, 64<<10, 64<<10
	b.core, err = minio.NewCore(store.Host, &minio.Options{
		Creds: credentials.NewStaticV4(p.Key, p.Secret, ""), Secure: store.Scheme == "https", Region: p.Region, MaxRetries: tries, Transport: b.http,
	})
	if err != nil {
		return nil, &fault.Error{Code: fault.NotAcceptable, Op: "bucket.open", Subject: p.Address, Text: "invalid S3 bucket URL: " + err.Error(), Err: err}
	}
	return b, nil
}

// Close lets go of connections that rest.
func (b *Bucket) Close() { b.http.CloseIdleConnections() }

func dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := (&sockets.Dialer{Timeout: dialTime}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return lively{c}, nil
}

// lively is a connection on which something has to move.
type lively struct{ net.Conn }

func (c lively) Write(b []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(stallTime)); err != nil { // the answer's time begins after the last piece
		return 0, err
	}
	return c.Conn.Write(b)
}

func (c lively) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(stallTime)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

// Get opens a file of a known size from an offset on. NotFound: there is none of that size.
func (b *Bucket) Get(ctx context.Context, key string, size, from int64) (io.ReadCloser, error) {
	if from >= size {
		return io.NopCloser(strings.NewReader("")), nil
	}
	body, stored, _, err := b.GetFrom(ctx, key, from)
	if err != nil {
		return nil, err
	}
	if stored != size {
		_ = body.Close()
		return nil, outside.Refused.Mark(fault.New(fault.NotFound, "bucket.get", key, "the S3 object does not have the expected size"))
	}
	return body, nil
}

// Has returns nil if a file of that size is there. NotFound: there is none.
func (b *Bucket) Has(ctx context.Context, key string, size int64) error {
	info, err := b.core.StatObject(ctx, b.name, key, minio.StatObjectOptions{})
	if err == nil && info.Size != size {
		return outside.Refused.Mark(fault.New(fault.NotFound, "bucket.stat", key, "the S3 object does not have the expected size"))
	}
	return b.failed("stat", err)
}

// Remove removes a file, if it is there.
func (b *Bucket) Remove(ctx context.Context, key string) error {
	if b.place.Protected {
		return errProtected
	}
	err := b.failed("remove", b.core.RemoveObject(ctx, b.name, key, minio.RemoveObjectOptions{}))
	if fault.Is(err, fault.NotFound) {
		return nil
	}
	return b.explainLock(ctx, key, err)
}

// Reach reports why the bucket cannot be used just now; nil if it can.
// It lists one object, because the response to HEAD does not tell a wrong key from a missing permission.
func (b *Bucket) Reach(ctx context.Context) error {
	for o := range b.core.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{MaxKeys: 1}) {
		return b.failed("reach", o.Err)
	}
	return b.failed("reach", ctx.Err())
}

// sweepBatch is the number of objects about which Sweep asks at once.
const sweepBatch = 500

// Sweep removes what lies below a prefix, is older than a time, and is not wanted: files, and uploads that nobody finished.
// unwanted selects from a batch of keys. Sweep skips what the server refuses, and returns the first refusal at the end.
func (b *Bucket) Sweep(ctx context.Context, prefix string, before time.Time, unwanted func(keys []string) []string) (removed int, err error) {
	if b.place.Protected {
		return 0, errProtected
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the lists
	var skipped Skipped
	var batch []string
	flush := func() error {
		if len(batch) == 0 {
			return nil
		}
		for _, key := range unwanted(batch) {
			if err := b.Remove(ctx, key); err == nil {
				removed++
			} else if !skipped.Add(err) {
				return err
			}
		}
		batch = nil
		return nil
	}
	for o := range b.core.Client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if o.Err != nil {
			return removed, b.failed("list", o.Err)
		}
		if !o.LastModified.After(before) {
			batch = append(batch, o.Key)
		}
		if len(batch) < sweepBatch {
			continue
		}
		if err := flush(); err != nil {
			return removed, err
		}
	}
	if err := flush(); err != nil {
		return removed, err
	}
	for o := range b.core.ListIncompleteUploads(ctx, b.name, prefix, true) {
		err := b.failed("list-uploads", o.Err)
		if err == nil && !o.Initiated.After(before) {
			if err = b.failed("abort", b.core.AbortMultipartUpload(ctx, b.name, o.Key, o.UploadID)); err == nil {
				removed++
			}
		}
		if err != nil && !skipped.Add(err) {
			return removed, err
		}
	}
	return removed, skipped.First
}

// Skipped collects the refusals of single objects while work on the others continues.
type Skipped struct{ First error }

// Add reports whether err is such a refusal.
func (s *Skipped) Add(err error) bool {
	refused := outside.ClassOf(err) == outside.Refused
	if refused && s.First == nil {
		s.First = err
	}
	return refused
}

// actions are the policy actions that the operations need.
var actions = map[string]string{
	"put": "s3:PutObject", "get": "s3:GetObject", "stat": "s3:GetObject", "remove": "s3:DeleteObject", "list": "s3:ListBucket", "reach": "s3:ListBucket",
	"list-uploads": "s3:ListBucketMultipartUploads", "abort": "s3:AbortMultipartUpload",
	"get-retention": "s3:GetObjectRetention", "put-retention": "s3:PutObjectRetention",
	"get-versioning": "s3:GetBucketVersioning", "get-lifecycle": "s3:GetLifecycleConfiguration",
}

// classOf classifies the server's error response to an operation.
func classOf(op string, answer minio.ErrorResponse) outside.Class {
	switch answer.Code {
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "ExpiredToken":
		return outside.Rejected
	case "NoSuchBucket", "RequestTimeTooSkewed", "RequestTimeout", "AuthorizationHeaderMalformed":
		return outside.Temporary
	case "EntityTooLarge", "KeyTooLongError":
		return outside.Refused
	case "NotImplemented":
		if op == "list-uploads" {
			return outside.Refused
		}
	}
	class := outside.ClassOf(outside.FromStatus(answer.StatusCode, nil, nil))
	if class == outside.OK || class == outside.Refused && (op == "put" || op == "reach") { // a new object is refused like any other
		return outside.Temporary
	}
	return class
}

// Transient reports whether a request failed on the network or at a busy server, so that repeating it may help.
func Transient(err error) bool {
	if !fault.Is(err, fault.Unavailable) || outside.ClassOf(err) != outside.Temporary {
		return false
	}
	answer, _ := errors.AsType[minio.ErrorResponse](err)
	switch answer.StatusCode {
	case 0, http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	return answer.Code == "RequestTimeout" || answer.Code == "IncompleteBody"
}

// reasons are what a store's refusals mean for who set it up.
var reasons = map[string]string{
	"NoSuchBucket":          "the bucket does not exist",
	"InvalidAccessKeyId":    "unknown access key ID",
	"SignatureDoesNotMatch": "the secret access key does not match the access key ID",
	"RequestTimeTooSkewed":  "the clocks of this host and the S3 server differ too much",
	"PermanentRedirect":     "the bucket is at another endpoint or in another region",
}

// failed explains and classifies the server's error. The caller's own errors pass unchanged.
func (b *Bucket) failed(op string, err error) error {
	if err == nil {
		return nil
	}
	if f := (*fault.Error)(nil); errors.As(err, &f) {
		return err
	}
	answer := minio.ToErrorResponse(err)
	if answer.Code == "NoSuchKey" {
		return outside.Refused.Mark(&fault.Error{Code: fault.NotFound, Op: "bucket." + op, Subject: b.name, Text: "the object does not exist in the bucket", Err: err})
	}
	why := cmp.Or(reasons[answer.Code], answer.Message, err.Error())
	if answer.Code == "AccessDenied" {
		why = "access denied: the access key needs " + actions[op]
	} else if answer.StatusCode != 0 && strings.HasPrefix(strings.TrimSpace(why), "<") {
		why = fmt.Sprintf("HTTP status %d with an HTML page instead of an S3 error, probably from a proxy", answer.StatusCode)
	} else if network, ok := errors.AsType[*net.OpError](err); ok {
		why = network.Err.Error()
	} else if request, ok := errors.AsType[*url.Error](err); ok {
		why = request.Err.Error()
	}
	err = &fault.Error{Code: fault.Unavailable, Op: "bucket." + op, Subject: b.name, Text: fmt.Sprintf("%s: %s", b.store.Host, strings.TrimSuffix(why, ".")), Err: err}
	if class := classOf(op, answer); class != outside.Temporary {
		return class.Mark(err)
	}
	return outside.After(b.http.pause(0), err)
}
