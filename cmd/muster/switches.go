package main

import (
	"fmt"
	"reflect"

	"github.com/alecthomas/kong"
)

// A generated flag that is true or false takes every spelling: --hidden, --hidden true and --hidden=true.
const (
	boolFlag   = "bool-flag"   // a bool
	switchFlag = "switch-flag" // an operation.Switch
)

var switchMappers = []kong.Option{kong.NamedMapper(boolFlag, boolMapper{}), kong.NamedMapper(switchFlag, switchMapper{})}

// takeBoolean returns the value after a flag's equals sign, or the next argument if that is true or false.
// A flag without a value is true.
func takeBoolean(scan *kong.Scanner) string {
	next := scan.Peek()
	if next.Type == kong.FlagValueToken || next.Value == "true" || next.Value == "false" {
		return fmt.Sprint(scan.Pop().Value)
	}
	return "true"
}

type switchMapper struct{}

// Decode implements kong.Mapper. The node checks the value.
func (switchMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	if ctx.Scan.Peek().Value == "" { // as from a script's empty variable: the option is left out
		ctx.Scan.Pop()
		return nil
	}

	target.SetString(takeBoolean(ctx.Scan))
	return nil
}

type boolMapper struct{}

// IsBool implements kong.BoolMapper.
func (boolMapper) IsBool() bool { return true }

// Decode implements kong.Mapper.
func (boolMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	value := kong.ScanFromTokens(kong.Token{Type: kong.FlagValueToken, Value: takeBoolean(ctx.Scan)})
	return kongMappers.ForType(target.Type()).Decode(ctx.WithScanner(value), target)
}

var kongMappers = kong.NewRegistry().RegisterDefaults()
