// This file finds calls that labrpc cannot deliver. labrpc would end the test on a goroutine of its
// own, whose stack contains no line of the student.

package raft

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"reflect"
	"sync"
)

type callKind struct {
	method string
	args   reflect.Type
}

var deliverableCalls sync.Map // by callKind

// CheckCall precedes Call, and panics if no handler can take the request. Until 2025, labrpc needs
// exactly the handler's type of arguments.
func CheckCall(endname interface{}, method string, args interface{}, needsSameType bool) {
	kind := callKind{method, reflect.TypeOf(args)}
	if _, isChecked := deliverableCalls.Load(kind); isChecked {
		return
	}
	if found, isServer := links.Load(endname); isServer {
		if err := checkRequest(found.(link).from.raft.Type(), method, args, needsSameType); err != nil {
			panic(err)
		}
		deliverableCalls.Store(kind, true)
	}
}

func checkRequest(raft reflect.Type, method string, args interface{}, needsSameType bool) error {
	var names []string
	for i := 0; i < raft.NumMethod(); i++ {
		handler, name := raft.Method(i).Type, raft.Elem().Name()+"."+raft.Method(i).Name
		if handler.NumIn() != 3 || handler.In(2).Kind() != reflect.Ptr || handler.NumOut() != 0 {
			continue
		}
		if name != method {
			names = append(names, name)
			continue
		}
		sent, expected := reflect.TypeOf(args), handler.In(1)
		if sent != nil && (sent.AssignableTo(expected) || !needsSameType && isDecodable(args, expected)) {
			return nil
		}
		return fmt.Errorf("the call of %s passes %v, but its handler takes %v", method, sent, expected)
	}
	return fmt.Errorf("the RPC %q has no handler; the exported methods that take (args, *reply) and return nothing are %v", method, names)
}

// isDecodable leaves an error of the encoder to labrpc, which reports it on the caller's goroutine.
func isDecodable(args interface{}, as reflect.Type) bool {
	var encoded bytes.Buffer
	return gob.NewEncoder(&encoded).Encode(args) != nil || gob.NewDecoder(&encoded).DecodeValue(reflect.New(as)) == nil
}
