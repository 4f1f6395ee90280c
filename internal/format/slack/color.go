package slack

import (
	"encoding/hex"
	"math"
	"strings"
)

var namedColors = map[string]string{
	"good": "🟢", "warning": "🟡", "danger": "🔴",
	"green": "🟢", "yellow": "🟡", "red": "🔴", "orange": "🟠", "blue": "🔵", "gray": "⚪", "grey": "⚪",
}

// colorMark returns the colored circle that is closest to an attachment's color; "" if the color is invalid.
func colorMark(color string) string {
	color = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(color)), "#")
	if mark := namedColors[color]; mark != "" {
		return mark
	}
	if len(color) == 3 {
		color = string([]byte{color[0], color[0], color[1], color[1], color[2], color[2]})
	}
	rgb, err := hex.DecodeString(color)
	if err != nil || len(rgb) != 3 {
		return ""
	}
	r, g, b := float64(rgb[0]), float64(rgb[1]), float64(rgb[2])
	switch hue := math.Mod(math.Atan2(math.Sqrt(3)*(g-b), 2*r-g-b)*180/math.Pi+360, 360); { // degrees
	case max(r, g, b)-min(r, g, b) < 32:
		return "⚪"
	case hue < 18 || hue >= 330:
		return "🔴"
	case hue < 42:
		return "🟠"
	case hue < 70:
		return "🟡"
	case hue < 175:
		return "🟢"
	case hue < 260:
		return "🔵"
	}
	return "🟣"
}
