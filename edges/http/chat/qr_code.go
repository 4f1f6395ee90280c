package chat

import (
	"fmt"
	nethttp "net/http"

	"github.com/boombuler/barcode/qr"
)

const (
	quietZone  = 4   // modules around a QR code
	maxHostLen = 260 // a DNS name and a port
)

// serveQRCode draws the URL at which the browser has opened the chat.
func serveQRCode(w nethttp.ResponseWriter, r *nethttp.Request) {
	if !isHost(r.Host) || len(r.Host) > maxHostLen {
		nethttp.Error(w, "the request has no valid Host header", nethttp.StatusBadRequest)
		return
	}

	code, err := qr.Encode("https://"+r.Host+Root, qr.M, qr.Auto)
	if err != nil {
		nethttp.Error(w, "the QR code could not be created", nethttp.StatusInternalServerError)
		return
	}

	size := code.Bounds().Dx()
	svg := fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %[1]d %[1]d" shape-rendering="crispEdges"><path fill="#fff" d="M0 0h%[1]dv%[1]dH0z"/><path d="`, size+2*quietZone)
	for y := range size {
		for x := range size {
			if red, _, _, _ := code.At(x, y).RGBA(); red == 0 {
				svg = fmt.Appendf(svg, "M%d %dh1v1h-1z", x+quietZone, y+quietZone)
			}
		}
	}

	w.Header().Set("Content-Type", "image/svg+xml")
	w.Header().Set("Cache-Control", "no-cache")
	_, _ = w.Write(append(svg, `"/></svg>`...)) // the browser went away
}
