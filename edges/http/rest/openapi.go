package rest

import (
	"cmp"
	"encoding/json"
	"reflect"
	"regexp"
	"strings"
	"time"

	"muster/edges/http"
	"muster/internal/operation"
)

// object is a JSON object.
type object = map[string]any

// document makes the OpenAPI document.
func document(o Options) []byte {
	s := &schemas{known: object{}}
	all := object{"/migration": describeMigration(), "/messages": s.describeBotMessage()}
	add := func(pattern string, role operation.Role, help string, values []query, in, out object, kind string) {
		method, at, _ := strings.Cut(pattern, " ")
		if all[at] == nil {
			all[at] = object{}
		}
		all[at].(object)[strings.ToLower(method)] = describe(method, at, role, help, values, in, out, kind)
	}
	for _, op := range o.Executor.All() {
		call, events := http.Routes(op)
		switch {
		case !op.Custom:
			add(call, op.Role, op.Help, confirmParameter(op), s.input(op), s.body(op.Output(), false), "")
		case call != "":
			values, in, out := signature(op)
			add(call, op.Role, op.Help, append(values, confirmParameter(op)...), s.body(in, true), s.body(out, false), op.MediaType)
		}
		if op.Event() == nil {
			continue
		}
		var values []query
		for _, f := range op.Fields() {
			values = append(values, query{f.Name, f.Type, f.Help})
		}
		s.body(op.Event(), false)
		add(events, op.Role, "Available as server-sent events: first every "+nameOf(op.Event())+", then each one that changes. Reconnect when the stream ends.", values, nil, nil, operation.EventStream)
	}
	s.of(reflect.TypeFor[problem](), false)
	doc, _ := json.MarshalIndent(object{ // texts and numbers always can be
		"openapi":    "3.1.0",
		"info":       object{"title": "Muster", "version": o.Release, "description": "Administration REST API. Create a token with muster token create.", "license": object{"name": "Apache-2.0", "identifier": "Apache-2.0"}},
		"servers":    []any{object{"url": strings.TrimSuffix(Root, "/")}},
		"security":   []any{object{"token": []string{}}},
		"paths":      all,
		"components": object{"schemas": s.known, "securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}}},
	}, "", " ")
	return doc
}

// query is a query parameter.
type query struct{ name, kind, help string }

// signature returns the query parameters and the JSON bodies of a built-in operation; nil for no JSON body.
func signature(o operation.Operation) (values []query, in, out reflect.Type) {
	for f := range o.Input().Fields() {
		if _, ok := f.Tag.Lookup("body"); ok {
			in = f.Type
		}
		if name, ok := f.Tag.Lookup("query"); ok {
			kind := "string"
			switch f.Type.Kind() {
			case reflect.Int:
				kind = "integer"
			case reflect.Bool:
				kind = "boolean"
			}
			values = append(values, query{name, kind, f.Tag.Get("help")})
		}
	}
	if o.MediaType == "" {
		out = o.Output()
	}
	return values, in, out
}

var inPath = regexp.MustCompile(`\{(\w+)\}`)

func describe(method, at string, role operation.Role, help string, values []query, in, out object, kind string) object {
	params := []any{}
	for _, m := range inPath.FindAllStringSubmatch(at, -1) {
		schema := object{"type": "string", "minLength": 1}
		if m[1] == "user" {
			schema["pattern"] = "^[^@/\\s]+@[^@/\\s]+$"
		}
		params = append(params, object{"name": m[1], "in": "path", "required": true, "schema": schema})
	}
	for _, v := range values {
		schema := object{"type": v.kind}
		switch v.kind {
		case "integer":
			schema["minimum"], schema["maximum"] = 1, http.MaxPage
		case "list": // once for each
			schema = object{"type": "array", "items": object{"type": "string"}}
		}
		params = append(params, object{"name": v.name, "in": "query", "description": v.help, "schema": schema})
	}
	answer := object{"description": "Done", "content": object{cmp.Or(kind, "application/octet-stream"): object{}}}
	if out != nil {
		answer["content"] = object{"application/json": object{"schema": out}}
	}
	if http.Tagged(at) {
		switch method {
		case "GET":
			answer["headers"] = object{"ETag": object{"description": "Identifies the stored state, for If-Match", "schema": object{"type": "string"}}}
		default:
			params = append(params, object{"name": "If-Match", "in": "header", "required": false, "schema": object{"type": "string"},
				"description": "An ETag. If the resource has changed since, nothing is changed and the response is 412."})
		}
	}
	op := object{
		"summary": help, "description": "Role: " + string(role), "parameters": params,
		"operationId": strings.ToLower(method) + strings.NewReplacer("/", "-", "{", "", "}", "", ".", "-").Replace(at),
		"responses": object{"200": answer, "default": object{"description": "A problem (RFC 9457)",
			"content": object{"application/problem+json": object{"schema": ref("problem")}}}},
	}
	if in != nil {
		op["requestBody"] = object{"required": in["required"] == nil || len(in["required"].([]string)) > 0, "content": object{"application/json": object{"schema": in}}}
	}
	return op
}

func ref(name string) object { return object{"$ref": "#/components/schemas/" + name} }

// schemas are the JSON schemas of the types that were met.
type schemas struct{ known object }

// body is the schema of a request's or an answer's body; nil for none.
func (s *schemas) body(t reflect.Type, in bool) object {
	if t == nil {
		return nil
	}
	return s.of(t, in)
}

// input is the schema of an operation's input, as it is declared.
func (s *schemas) input(o operation.Operation) object {
	fields, required := object{}, []string{}
	for _, f := range o.Fields() {
		one := object{"type": f.Type, "description": f.Help}
		if f.Type == "list" {
			one["type"], one["items"] = "array", object{"type": "string"}
		}
		if f.Values != nil {
			one["enum"] = f.Values
		}
		if f.Secret {
			one["format"] = "password"
		}
		if !f.Optional && f.Type != "boolean" {
			required = append(required, f.Name)
			if f.Type == "string" {
				one["minLength"] = 1
			}
		}
		fields[f.Name] = one
	}
	return object{"type": "object", "properties": fields, "required": required, "additionalProperties": false}
}

func (s *schemas) of(t reflect.Type, in bool) object {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case t.Kind() == reflect.Pointer:
		return s.of(t.Elem(), in)
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return object{"type": "string", "contentEncoding": "base64"}
	}
	switch t.Kind() {
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Slice:
		if in {
			return object{"type": "array", "items": s.of(t.Elem(), in)}
		}
		return object{"type": []string{"array", "null"}, "items": s.of(t.Elem(), in)}
	case reflect.Map:
		return object{"type": []string{"object", "null"}, "additionalProperties": s.of(t.Elem(), in)}
	case reflect.Struct:
		return s.named(t, in)
	case reflect.Interface:
		return object{}
	}
	return object{"type": "integer"}
}

// named puts a struct among the components. Two packages may have a type of one name: the package then stands before it.
func (s *schemas) named(t reflect.Type, in bool) object {
	name := nameOf(t)
	if in {
		name += "Input"
	}
	if s.known[name] == nil {
		schema := object{"type": "object"}
		s.known[name] = schema // before its fields: a type may hold itself
		fields := object{}
		s.fields(t, in, fields)
		schema["properties"] = fields
		if in {
			schema["additionalProperties"] = false
		}
	}
	return ref(name)
}

func nameOf(t reflect.Type) string {
	pkg := strings.TrimSuffix(t.PkgPath()[strings.LastIndexByte(t.PkgPath(), '/')+1:], "api")
	if pkg == "admin" || pkg == "rest" {
		return t.Name()
	}
	return pkg + "." + t.Name()
}

func (s *schemas) fields(t reflect.Type, in bool, into object) {
	for f := range t.Fields() {
		f := f
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "":
			s.fields(f.Type, in, into)
		case !f.IsExported() || name == "-":
		case name == "":
			into[f.Name] = s.of(f.Type, in)
		case in && strings.Contains(string(f.Tag), `scalar:""`):
			into[name] = object{"type": []string{"string", "number", "boolean"}}
		default:
			into[name] = s.of(f.Type, in)
		}
	}
}

// confirmParameter describes the query parameter of an operation that deletes something permanently.
func confirmParameter(op operation.Operation) []query {
	switch {
	case op.Loss == "":
		return nil
	case op.SideEffect:
		return []query{{"confirm", "boolean", op.Loss + " Such a request is refused unless this is true."}}
	}
	return []query{{"confirm", "boolean", op.Loss + " With false, the request is refused, and the problem's field loss describes the deletion."}}
}
