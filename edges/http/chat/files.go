package chat

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"io/fs"
	nethttp "net/http"
	"path"
	"slices"
	"strings"
	"sync"

	"muster/edges/http/console"
	"muster/internal/format/namematch"
)

//go:embed page.html
var pageFile embed.FS

//go:embed dist/*.js static/chat.css static/views/*.css static/locales/*.json static/mark.svg static/icon-*.png static/chat.webmanifest
var static embed.FS

// kinds are the files' types; the system's own list may lack some.
var kinds = map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".json": "application/json", ".png": "image/png", ".svg": "image/svg+xml", ".webmanifest": "application/manifest+json"}

// worker is the script that keeps the page on a device. It works for the whole chat, from below its own folder.
const worker = "worker.js"

// file is a static file as browsers get it.
type file struct {
	kind   string
	plain  []byte
	packed func() []byte // with gzip, made when somebody first asks
}

// loaded is made on first use, because the CLI links this package too.
var loaded = sync.OnceValues(load)

// version names the contents of all files, so that browsers may keep them for ever and scripts find each other beside them.
func version() string {
	_, version := loaded()
	return version
}

func load() (map[string]file, string) {
	out, sum := map[string]file{}, sha256.New()
	for _, name := range glob("dist/*.js", "static/*.*", "static/locales/*.json") {
		b := source(name)
		if name == "static/chat.css" {
			b = styles()
		}
		sum.Write([]byte(name))
		sum.Write(b)
		out[path.Base(name)] = file{kinds[path.Ext(name)], b, sync.OnceValue(func() []byte { return pack(b) })}
	}
	return out, hex.EncodeToString(sum.Sum(nil)[:6])
}

// styles joins the console's style sheet, which has the lowest priority, chat.css and the views' style sheets.
func styles() []byte {
	b := slices.Concat([]byte("@layer console {\n"), console.Sheet(), []byte("}\n"))
	for _, name := range glob("static/chat.css", "static/views/*.css") {
		b = append(b, source(name)...)
	}
	return b
}

func glob(patterns ...string) (names []string) {
	for _, pattern := range patterns {
		found, _ := fs.Glob(static, pattern) // the patterns are valid
		names = append(names, found...)
	}
	return names
}

// generated holds the tables that the page loads when it needs them.
var generated = map[string]func() file{emojiFile: generate(emojiList), "pinyin.json": generate(pinyinTable)}

// generate makes a file on first use, to keep the start of the program fast.
func generate(content func() []byte) func() file {
	return sync.OnceValue(func() file {
		b := content()
		return file{"application/json", b, sync.OnceValue(func() []byte { return pack(b) })}
	})
}

func pinyinTable() []byte {
	b, _ := json.Marshal(namematch.AllReadings()) // strings always encode
	return b
}

// source returns a file as it is embedded, nothing if there is none of that name.
func source(name string) []byte {
	b, _ := static.ReadFile(name)
	return b
}

func pack(b []byte) []byte {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is one
	_, _ = w.Write(b)                                       // to memory
	_ = w.Close()
	return out.Bytes()
}

// serveFile also answers for a version that is gone: a page that is open while its node is upgraded may ask for one.
func serveFile(w nethttp.ResponseWriter, r *nethttp.Request) {
	files, _ := loaded()
	f, ok := files[r.PathValue("file")]
	if table := generated[r.PathValue("file")]; table != nil {
		f, ok = table(), true
		w.Header().Set("Access-Control-Allow-Origin", "*") // public data, which a page loads from another node after a failover
	}
	if !ok {
		nethttp.NotFound(w, r)
		return
	}
	head := w.Header()
	head.Set("Content-Type", f.kind)
	head.Set("Cache-Control", "no-cache")
	if r.PathValue("version") == version() {
		head.Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	if r.PathValue("file") == worker {
		head.Set("Service-Worker-Allowed", Root)
		head.Set("Content-Security-Policy", "default-src 'none'; connect-src 'self'")
	}
	head.Set("Vary", "Accept-Encoding")
	body := f.plain
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		head.Set("Content-Encoding", "gzip")
		body = f.packed()
	}
	_, _ = w.Write(body) // the browser went away: nobody is left to tell
}
