package console

import (
	"fmt"
	"math"
	"strings"
	"time"
)

// Sizes of charts, in the units of their drawing.
const (
	chartWide  = 300
	chartHigh  = 72
	chartSpan  = 6 * time.Hour
	chartParts = 120 // points at the most
	halfHours  = 48
)

// chart is a line over the last hours.
type chart struct {
	Name  string // of its texts
	Now   string
	Unit  string // a text's name; "" for none
	Top   string // what the upper edge stands for
	Line  string // an SVG path
	Area  string
	Warn  bool
	Empty bool
	From  time.Time
}

// plot draws a value of the samples. The time that the drawing covers begins with the first sample, and is ten minutes at the least.
func plot(name, unit string, samples []sample, now time.Time, least float64, write func(float64) string, value func(sample) float64) chart {
	c := chart{Name: name, Unit: unit, Empty: len(samples) < 2}
	if len(samples) == 0 {
		return c
	}
	c.Now = write(value(samples[len(samples)-1]))
	c.From = samples[0].At
	if short := now.Add(-10 * time.Minute); c.From.After(short) {
		c.From = short
	}
	span := now.Sub(c.From)
	most, peaks := least, map[int]float64{}
	for _, s := range samples {
		i := int(float64(s.At.Sub(c.From)) / float64(span) * chartParts)
		peaks[i] = max(peaks[i], value(s))
		most = max(most, value(s))
	}
	top := round(most)
	c.Top = write(top)
	var points []string
	first, last := -1, 0
	for i := range chartParts + 1 {
		v, ok := peaks[i]
		if !ok {
			continue
		}
		if first < 0 {
			first = i
		}
		last = i
		points = append(points, fmt.Sprintf("%.1f,%.1f", float64(i)*chartWide/chartParts, chartHigh*(1-v/top)))
	}
	c.Line = "M" + strings.Join(points, " ")
	c.Area = fmt.Sprintf("%s %.1f,%d %.1f,%dz", c.Line, float64(last)*chartWide/chartParts, chartHigh, float64(first)*chartWide/chartParts, chartHigh)
	return c
}

// round returns the next number that begins with 1, 2, 2.5, 5 or 8.
func round(v float64) float64 {
	unit := math.Pow(10, math.Floor(math.Log10(v)))
	for _, step := range []float64{1, 2, 2.5, 5, 8} {
		if v <= step*unit {
			return step * unit
		}
	}
	return 10 * unit
}
