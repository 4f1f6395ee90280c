package console

import (
	"embed"
	"html/template"
	"io"
	"strings"
	"sync"
)

//go:embed pages/*.html
var pageFiles embed.FS

// templates has each page with the frame around it. A page is parsed when it is first shown, because the CLI links
// this package too, and parsing all of them takes longer than the rest of its start.
var templates = sync.OnceValue(func() map[string]func() (*template.Template, error) {
	files, _ := pageFiles.ReadDir("pages") // it is embedded

	byPage := map[string]func() (*template.Template, error){}
	for _, f := range files {
		if name := strings.TrimSuffix(f.Name(), ".html"); name != "frame" && name != "list" {
			byPage[name] = sync.OnceValues(func() (*template.Template, error) {
				return template.ParseFS(pageFiles, "pages/frame.html", "pages/list.html", "pages/"+f.Name())
			})
		}
	}
	return byPage
})

func render(w io.Writer, page string, v *view) error {
	parsed, err := templates()[page]()
	if err != nil {
		return err
	}
	return parsed.ExecuteTemplate(w, "frame", v)
}
