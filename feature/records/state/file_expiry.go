package state

import "time"

// fileYear is the retention period that releases before 2.0 gave every file by default.
const fileYear = 365 * 24 * time.Hour

// FileExpires returns when an uploaded file reaches the end of its retention period; false if it never does.
func (g *Guard) FileExpires(file Item) (time.Time, bool) {
	limit := g.limit(FileExpiry.Name())
	period := lenient(g.filePeriod(file, limit.Wanted), g.filePeriod(file, limit.Applied))
	return file.Time.Add(time.Duration(period)), period > 0
}

// filePeriod returns a file's retention period under a value of FileExpiry; 0 if it is unlimited.
func (g *Guard) filePeriod(file Item, expiry int64) int64 {
	if expiry != 0 {
		return expiry
	}

	period := g.inForce(MaxAge.Name())
	if file.Retracted && (period == 0 || period > int64(fileYear)) {
		return int64(fileYear)
	}
	if file.KeptForYear {
		return lenient(period, int64(fileYear))
	}
	return period
}
