package ptwop

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
)

// Link refers to an IPFS block.
type Link struct{ CID string }

const depthMax = 200 // Beyond the daemon's limit, so it only has to stop a cycle.

// marshal returns one line of JSON.
func marshal(tree any) ([]byte, error) {
	var line bytes.Buffer
	encoder := json.NewEncoder(&line)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(tree)
	return line.Bytes(), err
}

// toJSON returns a tree that encoding/json writes as DAG-JSON. Given v itself, that package would
// turn bytes into text and 1.0 into an integer, and replace invalid UTF-8. The text of an error
// begins with the path to the part that cannot be sent.
func toJSON(v reflect.Value, depth int) (any, error) {
	isReference := v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface
	switch {
	case !v.IsValid() || isReference && v.IsNil():
		return nil, nil
	case depth > depthMax:
		return nil, errors.New(" is nested too deeply, or contains itself")
	case isReference:
		return toJSON(v.Elem(), depth+1)
	}
	self := v.Interface()
	if v.CanAddr() {
		self = v.Addr().Interface() // It also has the methods with a pointer receiver.
	}
	switch own := v.Interface().(type) {
	case Link:
		return map[string]any{"/": own.CID}, nil
	case json.Number:
		return own, nil
	}
	switch self.(type) {
	case json.Marshaler, encoding.TextMarshaler:
		return self, nil
	}

	switch kind := v.Kind(); {
	case kind == reflect.Bool:
		return v.Bool(), nil
	case v.CanInt():
		return v.Int(), nil
	case v.CanUint():
		return v.Uint(), nil
	case v.CanFloat():
		return floatToJSON(v.Float(), v.Type().Bits())
	case kind == reflect.String && utf8.ValidString(v.String()):
		return v.String(), nil
	case kind == reflect.String:
		return nil, errors.New(" is not valid UTF-8: pass a []byte instead")
	case kind == reflect.Slice || kind == reflect.Array:
		return listToJSON(v, depth)
	case kind == reflect.Struct || kind == reflect.Map && v.Type().Key().Kind() == reflect.String:
		return objectToJSON(v, depth)
	}
	return nil, fmt.Errorf(" has the type %s, which cannot be stored", v.Type())
}

func floatToJSON(f float64, bits int) (any, error) {
	text := strconv.FormatFloat(f, 'g', -1, bits)
	switch {
	case math.IsNaN(f):
		return nil, errors.New(" is NaN, which cannot be stored")
	case math.IsInf(f, 1):
		text = "9e999"
	case math.IsInf(f, -1):
		text = "-9e999"
	case !strings.ContainsAny(text, ".e"):
		text += ".0"
	}
	return json.Number(text), nil
}

func listToJSON(v reflect.Value, depth int) (any, error) {
	if v.Type().Elem() == reflect.TypeFor[byte]() {
		data := make([]byte, v.Len())
		reflect.Copy(reflect.ValueOf(data), v)
		return map[string]any{"/": map[string]any{"bytes": base64.RawStdEncoding.EncodeToString(data)}}, nil
	}
	list := make([]any, v.Len())
	for i := range list {
		var err error
		if list[i], err = toJSON(v.Index(i), depth+1); err != nil {
			return nil, fmt.Errorf("[%d]%w", i, err)
		}
	}
	return list, nil
}

func objectToJSON(v reflect.Value, depth int) (any, error) {
	members := map[string]reflect.Value{}
	if v.Kind() == reflect.Map {
		for entry := v.MapRange(); entry.Next(); {
			members[entry.Key().String()] = entry.Value()
		}
	} else {
		for _, f := range fieldsOf(v.Type()) {
			// It fails for the fields of an embedded pointer that is nil.
			if member, err := v.FieldByIndexErr(f.index); err == nil && !f.omits(member) {
				members[f.name] = member
			}
		}
	}
	object := make(map[string]any, len(members))
	for name, member := range members {
		if !utf8.ValidString(name) {
			return nil, fmt.Errorf(" has the key %q, which is not valid UTF-8", name)
		}
		var err error
		if object[name], err = toJSON(member, depth+1); err != nil {
			return nil, fmt.Errorf(".%s%w", name, err)
		}
	}
	return object, nil
}

// A field is a member of a struct, as its json tag describes it.
type field struct {
	name                string
	index               []int
	omitEmpty, omitZero bool
}

func (f field) omits(v reflect.Value) bool {
	if f.omitEmpty && (v.Kind() == reflect.Slice || v.Kind() == reflect.Map) {
		return v.Len() == 0
	}
	return (f.omitZero || f.omitEmpty && v.Kind() != reflect.Struct) && v.IsZero()
}

var fieldCache sync.Map

// fieldsOf returns the exported fields of a struct, with those of untagged embedded structs. Of
// several with one name, the least deeply embedded wins.
func fieldsOf(t reflect.Type) []field {
	if cached, ok := fieldCache.Load(t); ok {
		return cached.([]field)
	}
	var fields []field
	seen := map[reflect.Type]bool{}
	for queue := []reflect.StructField{{Type: t}}; len(queue) > 0; queue = queue[1:] {
		parent := queue[0]
		seen[parent.Type] = true
		for i := range parent.Type.NumField() {
			f := parent.Type.Field(i)
			f.Index = slices.Concat(parent.Index, f.Index)
			if f.Type.Kind() == reflect.Pointer {
				f.Type = f.Type.Elem()
			}
			tag := strings.Split(f.Tag.Get("json"), ",")
			name := cmp.Or(tag[0], f.Name)
			isTaken := slices.ContainsFunc(fields, func(other field) bool { return other.name == name })
			if f.Anonymous && tag[0] == "" && f.Type.Kind() == reflect.Struct {
				if !seen[f.Type] {
					queue = append(queue, f)
				}
			} else if f.IsExported() && f.Tag.Get("json") != "-" && !isTaken {
				fields = append(fields, field{name, f.Index, slices.Contains(tag[1:], "omitempty"), slices.Contains(tag[1:], "omitzero")})
			}
		}
	}
	fieldCache.Store(t, fields)
	return fields
}
