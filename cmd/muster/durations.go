package main

import (
	"fmt"
	"reflect"
	"time"

	"github.com/alecthomas/kong"

	"muster/fsm/config"
)

// durationMapper lets flags take the durations that settings take, including days.
var durationMapper = kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(decodeDuration))

func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
		return err
	}

	span, err := config.ParseDuration(text)
	if err != nil {
		return fmt.Errorf("expected a duration such as 90s, 12h or 30d, but got %q", text)
	}
	target.SetInt(int64(span))
	return nil
}
