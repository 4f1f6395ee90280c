package adminapi

import "muster/internal/operation"

// Operation describes something that can be done: POST /admin/operations/NAME with the fields as JSON.
type Operation struct {
	Name    string  `json:"name"`
	Help    string  `json:"help"`
	Role    string  `json:"role"` // that its caller needs
	Changes bool    `json:"changes"`
	Fields  []Field `json:"fields"`
	Loss    string  `json:"loss,omitempty"` // what it can delete permanently
}

// Field is one value that an operation takes.
type Field struct {
	Name     string   `json:"name"`
	Help     string   `json:"help"`
	Type     string   `json:"type"`
	Values   []string `json:"values,omitempty"`
	Optional bool     `json:"optional,omitempty"`
}

// Describe returns an operation's declaration as JSON shows it.
func Describe(o operation.Operation) Operation {
	out := Operation{Name: o.Name, Help: o.Help, Role: string(o.Role), Changes: o.Changes, Fields: []Field{}, Loss: o.Loss}
	for _, f := range o.Fields() {
		out.Fields = append(out.Fields, Field{Name: f.Name, Help: f.Help, Type: f.Type, Values: f.Values, Optional: f.Optional})
	}
	return out
}
