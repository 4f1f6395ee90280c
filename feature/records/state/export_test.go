package state

import "muster/fsm"

// Identified is the record that EventEntry stores.
func (r Record) Identified(control fsm.Reader) Record { return r.identified(control) }
