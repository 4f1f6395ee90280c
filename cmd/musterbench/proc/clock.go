package proc

import (
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"muster/internal/fault"
)

// Clock returns the CPU time of one process without its children, to the nanosecond. Only Linux supports it.
func Clock(pid int) (time.Duration, error) {
	const schedulerClock = 2 // the ID is built as in clock_getcpuclockid(3)

	var used unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &used); err != nil {
		return 0, fault.Wrap(err, fault.NotFound, "proc.clock", strconv.Itoa(pid))
	}
	return time.Duration(used.Nano()), nil
}
