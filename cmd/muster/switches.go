package main

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"muster/internal/operation"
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

// Decode implements kong.Mapper.
func (switchMapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	next, _ := ctx.Scan.Peek().Value.(string)
	if ctx.Scan.Peek().Value == "" { // as from a script's empty variable: the option is left out
		ctx.Scan.Pop()
		return nil
	}
	if slices.Contains(strings.Fields("yes no 1 0 true false"), strings.ToLower(next)) { // this flag has always taken the next argument
		ctx.Scan.Pop()
		ctx.Scan.PushTyped(next, kong.FlagValueToken)
	}

	var on bool
	err := boolMapper{}.Decode(ctx, reflect.ValueOf(&on).Elem())
	target.SetString(string(operation.SwitchOf(on)))
	return err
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
