package ptwop

import (
	"bytes"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// fromJSON converts the numbers, bytes and links in parsed DAG-JSON, in place.
func fromJSON(tree any) any {
	switch node := tree.(type) {
	case json.Number:
		if integer, err := node.Int64(); err == nil {
			return integer
		}
		float, _ := node.Float64() // 9e999 is out of range, and yields infinity.
		return float
	case []any:
		for i, item := range node {
			node[i] = fromJSON(item)
		}
	case map[string]any:
		if cid, ok := node["/"].(string); ok && len(node) == 1 {
			return Link{cid}
		}
		inner, _ := node["/"].(map[string]any)
		if text, ok := inner["bytes"].(string); ok && len(node) == 1 {
			if data, err := base64.RawStdEncoding.DecodeString(text); err == nil {
				return data
			}
		}
		for name, member := range node {
			node[name] = fromJSON(member)
		}
	}
	return tree
}

// Decode stores a value from a result in the variable that target points to, such as a struct with
// json tags. It ignores members that a struct lacks, and fails if a number does not fit.
func Decode(value, target any) error {
	pointer := reflect.ValueOf(target)
	if pointer.Kind() != reflect.Pointer || pointer.IsNil() {
		return errors.New("ptwop: the target must be a pointer that is not nil")
	}
	if err := assign(pointer.Elem(), value); err != nil {
		return fmt.Errorf("ptwop: cannot decode value%w", err)
	}
	return nil
}

// assign returns an error whose text begins with the path to the part that does not fit.
func assign(to reflect.Value, value any) error {
	if value == nil {
		to.SetZero()
		return nil
	}
	if handled, err := unmarshal(to.Addr().Interface(), value); err != nil {
		return fmt.Errorf(": %w", err)
	} else if handled {
		return nil
	}
	from := reflect.ValueOf(value)
	list, isList := value.([]any)
	object, isObject := value.(map[string]any)
	data, isBytes := value.([]byte)
	switch kind := to.Kind(); {
	case from.Type().AssignableTo(to.Type()):
		to.Set(from)
	case kind == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		return assign(to.Elem(), value)
	case from.CanInt() && to.CanInt() && !to.OverflowInt(from.Int()),
		from.CanInt() && to.CanUint() && from.Int() >= 0 && !to.OverflowUint(uint64(from.Int())),
		from.CanInt() && to.CanFloat(),
		from.CanFloat() && to.CanFloat() && !to.OverflowFloat(from.Float()),
		from.Kind() == kind && (kind == reflect.String || kind == reflect.Bool),
		isBytes && kind == reflect.Array && to.Len() == len(data) && from.CanConvert(to.Type()):
		to.Set(from.Convert(to.Type()))
	case isList && (kind == reflect.Slice || kind == reflect.Array && to.Len() == len(list)):
		return assignList(to, list)
	case isObject && kind == reflect.Map && to.Type().Key().Kind() == reflect.String:
		return assignMap(to, object)
	case isObject && kind == reflect.Struct && to.Type() != reflect.TypeFor[Link]():
		return assignStruct(to, object)
	default:
		return fmt.Errorf(": this %T does not fit the type %s", value, to.Type())
	}
	return nil
}

// unmarshal lets a type such as time.Time decode itself, if it can.
func unmarshal(target, value any) (handled bool, err error) {
	switch target.(type) {
	case json.Unmarshaler, encoding.TextUnmarshaler, *json.Number:
	default:
		return false, nil
	}
	tree, err := toJSON(reflect.ValueOf(value), 0)
	if err != nil {
		return true, err
	}
	line, err := marshal(tree)
	if err != nil {
		return true, err
	}
	return true, json.Unmarshal(bytes.TrimSpace(line), target)
}

func assignList(to reflect.Value, list []any) error {
	if to.Kind() == reflect.Slice {
		to.Set(reflect.MakeSlice(to.Type(), len(list), len(list)))
	}
	for i, item := range list {
		if err := assign(to.Index(i), item); err != nil {
			return fmt.Errorf("[%d]%w", i, err)
		}
	}
	return nil
}

func assignMap(to reflect.Value, object map[string]any) error {
	to.Set(reflect.MakeMapWithSize(to.Type(), len(object)))
	for name, member := range object {
		element := reflect.New(to.Type().Elem()).Elem()
		if err := assign(element, member); err != nil {
			return fmt.Errorf(".%s%w", name, err)
		}
		to.SetMapIndex(reflect.ValueOf(name).Convert(to.Type().Key()), element)
	}
	return nil
}

// assignStruct matches names as encoding/json does: exactly, or else ignoring case.
func assignStruct(to reflect.Value, object map[string]any) error {
	fields := fieldsOf(to.Type())
	for name, member := range object {
		i := slices.IndexFunc(fields, func(f field) bool { return f.name == name })
		if i < 0 {
			i = slices.IndexFunc(fields, func(f field) bool {
				_, hasExact := object[f.name]
				return !hasExact && strings.EqualFold(f.name, name)
			})
		}
		if i < 0 {
			continue
		}
		target := to
		for _, step := range fields[i].index {
			if target.Kind() == reflect.Pointer && target.IsNil() {
				if !target.CanSet() {
					return fmt.Errorf(".%s: the embedded %s is nil and not exported", name, target.Type())
				}
				target.Set(reflect.New(target.Type().Elem()))
			}
			target = reflect.Indirect(target).Field(step)
		}
		if err := assign(target, member); err != nil {
			return fmt.Errorf(".%s%w", name, err)
		}
	}
	return nil
}
