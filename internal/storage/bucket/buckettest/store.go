// Package buckettest is an in-memory S3 server for tests. It implements the subset of the protocol that package bucket
// uses, with fault injection.
package buckettest

import (
	"bytes"
	"cmp"
	"crypto/md5" // what the protocol's tags are
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/internal/network/sockets"
	"muster/internal/security/fips"
)

// Store is a store with one bucket.
type Store struct {
	Address string // of the bucket
	Key     string // that may use it

	mu      sync.Mutex
	objects map[string]object
	uploads map[string]map[int][]byte // by "KEY\x00ID"
	broken  bool
	deny    func(*http.Request) bool
	largest int

	lockPeriod time.Duration        // 0: no Object Lock
	locks      map[string]time.Time // by key
	lifecycle  string
}

type object struct {
	content []byte
	at      time.Time
}

// New runs a store until the test ends.
func New(t testing.TB) *Store {
	s := &Store{Key: "muster", objects: map[string]object{}, uploads: map[string]map[int][]byte{}}
	ln, err := sockets.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: ln, Config: &http.Server{Handler: s}}
	server.Start()
	t.Cleanup(server.Close)
	s.Address = server.URL + "/files"
	return s
}

// Put stores an object that was written at a time.
func (s *Store) Put(key string, content []byte, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = object{content, at}
}

// Break has the store refuse everything, or not any more.
func (s *Store) Break(broken bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = broken
}

// Deny answers the requests that match with AccessDenied; nil: none.
func (s *Store) Deny(match func(*http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deny = match
}

// Damage inverts the byte at an offset in every object that is long enough.
func (s *Store) Damage(at int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.objects {
		if at < len(o.content) {
			o.content[at] ^= 0xff
		}
	}
}

// Objects returns what is in the bucket.
func (s *Store) Objects() map[string][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[string][]byte{}
	for key, o := range s.objects { // order: a copy
		all[key] = o.content
	}
	return all
}

// Age makes everything older.
func (s *Store) Age(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, o := range s.objects { // order: each for itself
		o.at = o.at.Add(-by)
		s.objects[key] = o
	}
}

// Largest returns the size of the largest piece that came at once.
func (s *Store) Largest() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.largest
}

// ServeHTTP implements http.Handler.
func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // its sum is checked
	s.mu.Lock()
	defer s.mu.Unlock()
	s.largest = max(s.largest, len(body))
	key, query := strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/files"), "/"), r.URL.Query()
	sum := sha256.Sum256(body)
	claimed := r.Header.Get("X-Amz-Content-Sha256")
	switch {
	case s.broken:
		refuse(w, http.StatusServiceUnavailable, "ServiceUnavailable")
	case !strings.HasPrefix(r.URL.Path, "/files"):
		refuse(w, http.StatusNotFound, "NoSuchBucket")
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+s.Key+"/"):
		refuse(w, http.StatusForbidden, "InvalidAccessKeyId")
	case s.deny != nil && s.deny(r):
		refuse(w, http.StatusForbidden, "AccessDenied")
	case len(body) > 0 && len(claimed) == 64 && claimed != hex.EncodeToString(sum[:]):
		refuse(w, http.StatusBadRequest, "XAmzContentSHA256Mismatch")
	case r.Method == http.MethodPut && r.Header.Get("Content-MD5") != contentMD5(body): // as with Object Lock
		refuse(w, http.StatusBadRequest, "BadDigest")
	case query.Has("location"):
		answer(w, `<LocationConstraint xmlns="http://s3.amazonaws.com/doc/2006-03-01/"></LocationConstraint>`)
	case query.Has("versioning") && s.lockPeriod > 0:
		answer(w, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	case query.Has("versioning"):
		answer(w, "<VersioningConfiguration/>")
	case query.Has("lifecycle") && s.lifecycle == "":
		refuse(w, http.StatusNotFound, "NoSuchLifecycleConfiguration")
	case query.Has("lifecycle"):
		answer(w, "<LifecycleConfiguration><Rule>"+s.lifecycle+"</Rule></LifecycleConfiguration>")
	case key == "":
		s.list(w, query.Get("prefix"), query.Has("uploads"))
	case query.Has("retention"):
		s.retention(w, r.Method, key, body)
	case query.Has("uploads"):
		id := strconv.Itoa(len(s.uploads) + 1)
		s.uploads[key+"\x00"+id] = map[int][]byte{}
		answer(w, "<InitiateMultipartUploadResult><UploadId>"+id+"</UploadId></InitiateMultipartUploadResult>")
	case query.Has("uploadId"):
		s.part(w, r.Method, key, query.Get("uploadId"), query.Get("partNumber"), body)
	default:
		s.object(w, r, key, body)
	}
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	answer(w, "<Error><Code>"+code+"</Code><Message>"+code+"</Message></Error>")
}

func answer(w io.Writer, text string) { _, _ = io.WriteString(w, xml.Header+text) }

func md5Of(b []byte) (sum [md5.Size]byte) {
	fips.S3Checksum.Do(func() { sum = md5.Sum(b) })
	return sum
}

func contentMD5(b []byte) string {
	sum := md5Of(b)
	return base64.StdEncoding.EncodeToString(sum[:])
}

func tag(b []byte) string { return fmt.Sprintf(`"%x"`, md5Of(b)) }

func (s *Store) object(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	if s.lockPeriod > 0 {
		w.Header().Set("X-Amz-Version-Id", "1")
		if r.Method == http.MethodPut {
			s.locks[key] = time.Now().Add(s.lockPeriod)
		}
	}

	o, there := s.objects[key]
	switch {
	case r.Method == http.MethodPut:
		s.objects[key] = object{body, time.Now()}
		w.Header().Set("ETag", tag(body))
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case !there:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	default:
		w.Header().Set("ETag", tag(o.content))
		http.ServeContent(w, r, "", o.at, bytes.NewReader(o.content))
	}
}

func (s *Store) part(w http.ResponseWriter, method, key, id, number string, body []byte) {
	parts, there := s.uploads[key+"\x00"+id]
	switch {
	case !there:
		refuse(w, http.StatusNotFound, "NoSuchUpload")
	case method == http.MethodDelete:
		delete(s.uploads, key+"\x00"+id)
		w.WriteHeader(http.StatusNoContent)
	case method == http.MethodPut:
		n, _ := strconv.Atoi(number) // 0 for none
		parts[n] = body
		w.Header().Set("ETag", tag(body))
	default:
		var whole []byte
		for _, n := range slices.Sorted(maps.Keys(parts)) {
			whole = append(whole, parts[n]...)
		}
		s.objects[key] = object{whole, time.Now()}
		delete(s.uploads, key+"\x00"+id)
		answer(w, "<CompleteMultipartUploadResult><Bucket>files</Bucket><Key>"+key+"</Key><ETag>"+tag(whole)+"</ETag></CompleteMultipartUploadResult>")
	}
}

func (s *Store) list(w io.Writer, prefix string, uploads bool) {
	var b strings.Builder
	if uploads {
		for _, name := range slices.Sorted(maps.Keys(s.uploads)) {
			if key, id, _ := strings.Cut(name, "\x00"); strings.HasPrefix(key, prefix) {
				fmt.Fprintf(&b, "<Upload><Key>%s</Key><UploadId>%s</UploadId><Initiated>%s</Initiated></Upload>", key, id, time.Unix(0, 0).UTC().Format(time.RFC3339))
			}
		}
		answer(w, "<ListMultipartUploadsResult><IsTruncated>false</IsTruncated>"+b.String()+"</ListMultipartUploadsResult>")
		return
	}
	for _, key := range slices.SortedFunc(maps.Keys(s.objects), cmp.Compare) {
		if o := s.objects[key]; strings.HasPrefix(key, prefix) {
			fmt.Fprintf(&b, "<Contents><Key>%s</Key><Size>%d</Size><LastModified>%s</LastModified></Contents>", key, len(o.content), o.at.UTC().Format(time.RFC3339))
		}
	}
	answer(w, "<ListBucketResult><IsTruncated>false</IsTruncated>"+b.String()+"</ListBucketResult>")
}

// Lock sets the default retention period of Object Lock for objects that are uploaded in one part.
func (s *Store) Lock(period time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lockPeriod = period
	if s.locks == nil {
		s.locks = map[string]time.Time{}
	}
}

// Lifecycle sets the XML content of the bucket's lifecycle rule, which the store reports and does not apply.
func (s *Store) Lifecycle(rule string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lifecycle = rule
}

// LockedUntil returns the end of an object's lock.
func (s *Store) LockedUntil(key string) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.locks[key]
}

func (s *Store) retention(w http.ResponseWriter, method, key string, body []byte) {
	var wanted struct{ RetainUntilDate time.Time }
	switch until := s.locks[key]; {
	case method == http.MethodGet && until.IsZero():
		refuse(w, http.StatusNotFound, "NoSuchObjectLockConfiguration")
	case method == http.MethodGet:
		answer(w, "<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>"+until.Format(time.RFC3339Nano)+"</RetainUntilDate></Retention>")
	case xml.Unmarshal(body, &wanted) != nil || wanted.RetainUntilDate.Before(until):
		refuse(w, http.StatusForbidden, "AccessDenied")
	default:
		s.locks[key] = wanted.RetainUntilDate
	}
}
