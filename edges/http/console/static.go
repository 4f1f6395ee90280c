package console

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"mime"
	nethttp "net/http"
	"path"
	"sync"
)

//go:embed static
var static embed.FS

// versions names the contents of each static file, so that browsers may keep them for ever.
var versions = sync.OnceValue(func() map[string]string {
	out := map[string]string{}
	files, err := fs.ReadDir(static, "static")
	if err != nil {
		panic(err)
	}
	for _, f := range files {
		b, err := static.ReadFile("static/" + f.Name())
		if err != nil {
			panic(err)
		}
		sum := sha256.Sum256(b)
		out[f.Name()] = hex.EncodeToString(sum[:6])
	}
	return out
})

// asset returns the address of a static file.
func asset(name string) string { return Root + "static/" + name + "?v=" + versions()[name] }

func serveStatic(w nethttp.ResponseWriter, r *nethttp.Request) {
	name := r.PathValue("file")
	b, err := static.ReadFile("static/" + name)
	if err != nil {
		nethttp.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", mime.TypeByExtension(path.Ext(name)))
	w.Header().Set("Cache-Control", "no-cache")
	if r.URL.Query().Get("v") == versions()[name] {
		w.Header().Set("Cache-Control", "public, max-age=31536000, immutable")
	}
	_, _ = w.Write(b) // the browser went away: nobody is left to tell
}

// Sheet returns the console's style sheet, on which the web chat builds its own.
func Sheet() []byte {
	b, err := static.ReadFile("static/console.css")
	if err != nil {
		panic(err)
	}
	return b
}
