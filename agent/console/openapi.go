package console

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// object is a JSON object of the description.
type object = map[string]any

// description returns the API's description in the form of OpenAPI 3.1.
func description(routes []route) []byte {
	d := describer{schemas: object{}}
	d.schemas["Problem"] = d.properties(reflect.TypeFor[problem]())
	paths := object{}
	for _, r := range routes {
		item, _ := paths[r.path].(object)
		if item == nil {
			item = object{}
			paths[r.path] = item
		}
		item[strings.ToLower(r.method)] = d.operation(r)
	}
	b, err := json.MarshalIndent(object{
		"openapi": "3.1.0",
		"info": object{
			"title": "Belfry management API", "version": "2",
			"description": "{project_id} is any text. {instance_id} is the instance's ID, or default. " +
				"Paths that begin with /v1/{project_id}, /v2/{project_id}/kafka or /v2/kafka/{project_id} lead to the same operations.",
		},
		"paths": paths,
		"components": object{"schemas": d.schemas, "securitySchemes": object{
			"session": object{"type": "apiKey", "in": "cookie", "name": "__Host-belfry-ID", "description": "The cookie that POST /v2/sessions sets."},
			"token":   object{"type": "apiKey", "in": "header", "name": "X-Auth-Token"},
			"bearer":  object{"type": "http", "scheme": "bearer"},
			"signed":  object{"type": "apiKey", "in": "header", "name": "Authorization", "description": "SDK-HMAC-SHA256 with an access key, as the reference's SDKs sign."},
		}},
	}, "", "  ")
	if err != nil {
		panic("BUG: the description cannot be encoded: " + err.Error())
	}
	return append(b, '\n')
}

type describer struct{ schemas object }

func (d *describer) operation(r route) object {
	o := object{"operationId": operationID(r), "summary": r.summary, "x-action": r.action}
	if r.event != "" {
		o["x-audit-event"] = r.event
	}
	if r.action == anyone {
		o["security"] = []any{}
	} else {
		o["security"] = []any{object{"session": []string{}}, object{"token": []string{}}, object{"bearer": []string{}}, object{"signed": []string{}}}
	}
	var parameters []object
	seen := map[string]bool{}
	d.parameters(r.in, &parameters, seen)
	for _, m := range regexp.MustCompile(`{(\w+)}`).FindAllStringSubmatch(r.path, -1) {
		if !seen[m[1]] {
			parameters = append(parameters, object{"name": m[1], "in": "path", "required": true, "schema": object{"type": "string"}})
		}
	}
	if len(parameters) > 0 {
		o["parameters"] = parameters
	}
	if body, ok := r.in.FieldByName("Body"); ok {
		o["requestBody"] = object{"required": true, "content": object{"application/json": object{"schema": d.schema(body.Type)}}}
	}
	success := object{"description": "done"}
	switch r.out {
	case reflect.TypeFor[none]():
	case reflect.TypeFor[eventFile]():
		success["content"] = object{"text/csv": object{}, "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet": object{}}
	case reflect.TypeFor[eventStream]():
		success["content"] = object{"text/event-stream": object{}}
	case reflect.TypeFor[authorityFile]():
		success["content"] = object{"application/x-pem-file": object{}, "application/octet-stream": object{}}
	default:
		success["content"] = object{"application/json": object{"schema": d.schema(r.out)}}
	}
	o["responses"] = object{
		strconv.Itoa(r.status): success,
		"default":              object{"description": "why it was not done", "content": object{"application/json": object{"schema": reference("Problem")}}},
	}
	return o
}

// operationID makes a name of method and path: GET …/{instance_id}/topics/{topic}/partitions is get_instance_topics_topic_partitions.
func operationID(r route) string {
	path := r.path
	if _, rest, ok := strings.Cut(path, "{instance_id}"); ok {
		path = "instance" + rest
	}
	path = strings.NewReplacer("{project_id}", "", "/v1/", "", "/v2/", "").Replace(path)
	words := strings.FieldsFunc(path, func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) })
	return strings.ToLower(r.method) + "_" + strings.Join(words, "_")
}

func (d *describer) parameters(t reflect.Type, all *[]object, seen map[string]bool) {
	for i := range t.NumField() {
		f := t.Field(i)
		if f.Anonymous {
			d.parameters(f.Type, all, seen)
			continue
		}
		for _, in := range []string{"path", "query"} {
			name := f.Tag.Get(in)
			if name == "" {
				continue
			}
			p := object{"name": name, "in": in, "schema": d.schema(f.Type)}
			if in == "path" {
				p["required"] = true
			}
			if text := f.Tag.Get("doc"); text != "" {
				p["description"] = text
			}
			*all = append(*all, p)
			seen[name] = true
		}
	}
}

func reference(name string) object { return object{"$ref": "#/components/schemas/" + name} }

// schema describes a type. Structs with a name are described once.
func (d *describer) schema(t reflect.Type) object {
	switch t {
	case reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case reflect.TypeFor[secret]():
		return object{"type": "string", "format": "password"}
	case reflect.TypeFor[json.RawMessage](), reflect.TypeFor[any]():
		return object{}
	case reflect.TypeFor[[]byte]():
		return object{"type": "string", "contentEncoding": "base64"}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return d.schema(t.Elem())
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Int, reflect.Int64:
		return object{"type": "integer", "format": "int64"}
	case reflect.Int16, reflect.Int32:
		return object{"type": "integer", "format": "int32"}
	case reflect.Float64:
		return object{"type": "number", "format": "double"}
	case reflect.Slice:
		return object{"type": "array", "items": d.schema(t.Elem())}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": d.schema(t.Elem())}
	case reflect.Struct:
		if t.Name() == "" {
			return d.properties(t)
		}
		name := strings.ToUpper(t.Name()[:1]) + t.Name()[1:]
		if _, done := d.schemas[name]; !done {
			d.schemas[name] = object{} // it may have itself in it
			d.schemas[name] = d.properties(t)
		}
		return reference(name)
	}
	panic(fmt.Sprintf("BUG: %v cannot be described", t))
}

func (d *describer) properties(t reflect.Type) object {
	all := object{}
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Anonymous && name == "":
			inner, _ := d.properties(deref(f.Type))["properties"].(object)
			maps.Copy(all, inner)
			continue
		case name == "" || name == "-" || !f.IsExported():
			continue
		}
		s := d.schema(f.Type)
		if text := f.Tag.Get("doc"); text != "" {
			s["description"] = text
		}
		all[name] = s
	}
	return object{"type": "object", "properties": all}
}
