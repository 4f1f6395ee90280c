package config

import (
	"math"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/internal/format/plural"
)

// SizeUnit is the unit in which a size setting is stored. It also applies to a number entered without a unit.
type SizeUnit string

// The units of size settings.
const (
	Bytes SizeUnit = "bytes"
	MiB   SizeUnit = "MiB"
)

func (u SizeUnit) bytes() int64 {
	if u == MiB {
		return 1 << 20
	}
	return 1
}

// Size marks an integer setting as a data size or a data rate per second. Administrators may then type values with a
// unit, such as 2GB or 2GiB.
func (s *IntSetting) Size(unit SizeUnit) *IntSetting {
	s.d.Unit = unit
	return s
}

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// monthUnits maps the name of each calendar unit to its length in months.
var monthUnits = map[string]int64{"mo": 1, "month": 1, "months": 1, "y": 12, "year": 12, "years": 12}

// calendarDays converts months to days, rounding up: one month is 31 days, one year is 366, and seven years are 2,557.
//
// Months vary in length, but a duration is stored as a fixed length of time. A retention period must never end early,
// whatever its start date. The result is therefore the most days that so many consecutive months can have, or one day
// more.
func calendarDays(months int64) int64 {
	years := months / 12
	return 365*years + (years+3)/4 + [12]int64{0, 31, 62, 92, 123, 153, 184, 215, 245, 276, 306, 337}[months%12]
}

// timeUnits maps the name of each time unit to its length in nanoseconds. Input is lower-cased, so "M" also means a
// minute, not a month.
var timeUnits = func() map[string]int64 {
	all := map[string]int64{}
	for _, unit := range []struct {
		span  time.Duration
		names string
	}{
		{time.Nanosecond, "ns"}, {time.Microsecond, "us µs μs"}, {time.Millisecond, "ms millisecond milliseconds"},
		{time.Second, "s sec second seconds"}, {time.Minute, "m min minute minutes"}, {time.Hour, "h hour hours"},
		{day, "d day days"}, {week, "w week weeks"},
	} {
		for name := range strings.FieldsSeq(unit.names) {
			all[name] = int64(unit.span)
		}
	}
	return all
}()

var sizeUnits = map[string]int64{
	"b": 1, "byte": 1, "bytes": 1,
	"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "pb": 1e15,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "pib": 1 << 50,
}

const maxQuantity = 100 // maximum length of a duration or size that an administrator enters, in bytes

var term = regexp.MustCompile(`^ *(\d+\.?\d*|\.\d+) *(\pL+) *`)

// addUp parses text such as "1y 6mo 2h" and sums the amounts. Each map argument gives the multipliers of related units,
// and gets its own total. With monthUnits and timeUnits, the example yields 18 months and 2 hours (in nanoseconds).
func addUp(text string, tables ...map[string]int64) (sums []big.Rat, ok bool) {
	if text == "" || len(text) > maxQuantity {
		return nil, false
	}
	sums = make([]big.Rat, len(tables))
	for text = strings.ToLower(text); text != ""; {
		m := term.FindStringSubmatch(text)
		i := slices.IndexFunc(tables, func(units map[string]int64) bool { return m != nil && units[m[2]] != 0 })
		if i < 0 {
			return nil, false
		}
		number, _ := new(big.Rat).SetString(m[1]) // cannot fail: the pattern matched a decimal number
		sums[i].Add(&sums[i], number.Mul(number, big.NewRat(tables[i][m[2]], 1)))
		text = text[len(m[0]):]
	}
	return sums, true
}

// roundUp rounds a fraction up to an integer. Rounding down could turn a small limit into 0, which many settings treat
// as "no limit".
func roundUp(r *big.Rat) (n int64, ok bool) {
	whole := new(big.Int).Quo(r.Num(), r.Denom())
	if !r.IsInt() {
		whole.Add(whole, big.NewInt(1))
	}
	return whole.Int64(), whole.IsInt64()
}

// parseSize converts a size such as "2GiB" to a whole number of units, rounded up. The second argument is the size of
// one unit in bytes: pass 1 for a result in bytes, or 1<<20 for a result in MiB.
func parseSize(text string, per int64) (n int64, ok bool) {
	sums, ok := addUp(text, sizeUnits)
	if !ok {
		return 0, false
	}
	return roundUp(sums[0].Quo(&sums[0], big.NewRat(per, 1)))
}

// parseSpan parses a duration such as "90s", "2w" or "1y 6mo". For a fraction of a month, such as "0.5mo", the month
// counts as 31 days.
func parseSpan(text string) (time.Duration, bool) {
	sums, ok := addUp(text, timeUnits, monthUnits)
	if !ok || sums[1].Cmp(big.NewRat(math.MaxInt16, 1)) > 0 {
		return 0, false
	}
	months := new(big.Int).Quo(sums[1].Num(), sums[1].Denom()).Int64()
	days := sums[1].Sub(&sums[1], big.NewRat(months, 1))
	days.Mul(days, big.NewRat(calendarDays(1), 1)).Add(days, big.NewRat(calendarDays(months), 1))
	n, ok := roundUp(sums[0].Add(&sums[0], days.Mul(days, big.NewRat(int64(day), 1))))
	return time.Duration(n), ok
}

// ParseDuration reads a duration as settings accept it, such as "90s" or "30d".
func ParseDuration(value string) (time.Duration, error) {
	return time.ParseDuration(normalDuration(value))
}

// normalDuration converts a duration such as "30d" to the syntax of time.ParseDuration, which log entries use.
func normalDuration(value string) string {
	value = strings.ToLower(value)
	if _, err := time.ParseDuration(value); err == nil {
		return value
	}
	if span, ok := parseSpan(value); ok {
		return span.String()
	}
	return value
}

// Amount is one component of a duration, such as 3 hours.
type Amount struct {
	Count int
	Unit  string // singular: "year", "day", "hour", "minute", "second" or "millisecond"
}

// Amounts splits a duration into components, largest unit first. For example, 90 minutes becomes 1 hour and 30 minutes.
// Any remainder below a millisecond is dropped.
func Amounts(span time.Duration) (all []Amount) {
	days := int64(span / day)
	for years := days / 365; years > 0; years-- {
		if whole := calendarDays(12 * years); whole <= days {
			all, span = append(all, Amount{int(years), "year"}), span-time.Duration(whole)*day
			break
		}
	}
	for _, unit := range []string{"day", "hour", "minute", "second", "millisecond"} {
		size := time.Duration(timeUnits[unit])
		if span >= size {
			all, span = append(all, Amount{int(span / size), unit}), span%size
		}
	}
	return all
}

// DurationInWords formats a duration as text, such as "7 years" or "1 hour 30 minutes". It returns "" for a duration
// below one millisecond.
func DurationInWords(span time.Duration) string {
	var words []string
	for _, a := range Amounts(span) {
		words = append(words, plural.Count(a.Count, a.Unit, a.Unit+"s"))
	}
	return strings.Join(words, " ")
}

// sizeInWords formats a size in bytes as text such as "2 GiB", preferring a unit that gives a whole number.
func sizeInWords(size float64) string {
	rounded := ""
	for _, unit := range []string{"PiB", "PB", "TiB", "TB", "GiB", "GB", "MiB", "MB", "KiB", "kB"} {
		switch n := size / float64(sizeUnits[strings.ToLower(unit)]); {
		case n < 1:
		case n < 10_000 && n == float64(int64(n)):
			return strconv.FormatFloat(n, 'f', 0, 64) + " " + unit
		case rounded == "" && strings.Contains(unit, "i"):
			rounded = strings.TrimSuffix(strings.TrimRight(strconv.FormatFloat(n, 'f', 2, 64), "0"), ".") + " " + unit
		}
	}
	if rounded == "" {
		return plural.Count(int64(size), "byte", "bytes")
	}
	return rounded
}

// Words formats a stored or user-entered duration or size for display: "6 minutes" for 6m, "2 GiB" for 2147483648. It
// returns "" for other types of setting, for an invalid value, and for 0, whose meaning depends on the setting.
func (d Declaration) Words(value string) string {
	value = d.normalize(value)
	if span, err := time.ParseDuration(value); err == nil && d.Type == "duration" {
		return DurationInWords(span)
	}
	if n, err := strconv.ParseInt(value, 10, 64); err == nil && n > 0 && d.Unit != "" {
		return sizeInWords(float64(n) * float64(d.Unit.bytes()))
	}
	return ""
}
