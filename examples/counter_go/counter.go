// A replicated counter in Go, which uses the C interface of Quorate. Start it as three processes.
//
//	counter_go DIRECTORY ADDRESS [--new] MEMBER_ADDRESS...
//
// It reads commands from standard input: `add N` works only on the leader, and `get` on every
// member. `race N` adds 1 N times from many goroutines, and prints the number of different sums that
// they have received.
package main

/*
#cgo pkg-config: quorate
#include <quorate/c.h>
#include <stdlib.h>

// The functions of the state machine, which are written in Go.
int openCounter(void* context, uint64_t group, void** machine, quorate_sink position);
int applyToCounter(void* machine, quorate_command* commands, size_t count, void* position,
                   size_t position_size, quorate_sink results);
int saveCounter(void* machine, char* folder, void** begun, quorate_sink sink);
int loadCounter(void* machine, char* folder, void* position, size_t position_size,
                quorate_sink sink);
void closeCounter(void* machine);
int askTotal(void* machine, void* context, quorate_sink answer);
*/
import "C"

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/cgo"
	"strconv"
	"strings"
	"sync"
	"unsafe"
)

// ---- The state machine: a sum in memory. A snapshot of it is one file.

type counter struct{ total int64 }

// C memory must not contain Go pointers. So `machine` points to a cgo.Handle in C memory.
func counterOf(machine unsafe.Pointer) *counter {
	return (*cgo.Handle)(machine).Value().(*counter)
}

func put(sink C.quorate_sink, number int64) C.int {
	text := []byte(strconv.FormatInt(number, 10))
	return C.int(C.quorate_put(sink, unsafe.Pointer(&text[0]), C.size_t(len(text))))
}

func failed(sink C.quorate_sink, err error) C.int {
	if err == nil {
		return 0
	}
	text := C.CString(err.Error())
	defer C.free(unsafe.Pointer(text))
	C.quorate_set_error(sink, text)
	return 1
}

//export openCounter
func openCounter(context unsafe.Pointer, group C.uint64_t, machine *unsafe.Pointer,
	position C.quorate_sink) C.int {
	*machine = C.malloc(C.size_t(unsafe.Sizeof(cgo.Handle(0))))
	*(*cgo.Handle)(*machine) = cgo.NewHandle(&counter{})
	return 0
}

//export applyToCounter
func applyToCounter(machine unsafe.Pointer, commands *C.quorate_command, count C.size_t,
	position unsafe.Pointer, positionSize C.size_t, results C.quorate_sink) C.int {
	state := counterOf(machine)
	for _, command := range unsafe.Slice(commands, count) {
		text := C.GoStringN((*C.char)(unsafe.Pointer(command.bytes)), C.int(command.size))
		number, _ := strconv.ParseInt(text, 10, 64) // 0 if the command is not a number
		state.total += number
		if put(results, state.total) != 0 {
			return 1
		}
	}
	return 0
}

//export saveCounter
func saveCounter(machine unsafe.Pointer, folder *C.char, begun *unsafe.Pointer,
	sink C.quorate_sink) C.int {
	text := strconv.FormatInt(counterOf(machine).total, 10)
	return failed(sink, os.WriteFile(filepath.Join(C.GoString(folder), "total"), []byte(text), 0o600))
}

//export loadCounter
func loadCounter(machine unsafe.Pointer, folder *C.char, position unsafe.Pointer,
	positionSize C.size_t, sink C.quorate_sink) C.int {
	text, err := os.ReadFile(filepath.Join(C.GoString(folder), "total"))
	if err == nil {
		counterOf(machine).total, err = strconv.ParseInt(string(text), 10, 64)
	}
	return failed(sink, err)
}

//export closeCounter
func closeCounter(machine unsafe.Pointer) {
	(*cgo.Handle)(machine).Delete()
	C.free(machine)
}

//export askTotal
func askTotal(machine unsafe.Pointer, context unsafe.Pointer, answer C.quorate_sink) C.int {
	return put(answer, counterOf(machine).total)
}

// ---- The node

// Converts the results of a call, and frees the outcome.
func resultOf(status C.quorate_status, outcome *C.quorate_outcome, failure *C.quorate_error) (string, error) {
	if status != C.QUORATE_OK {
		return "", errors.New(C.GoString(&failure.message[0]))
	}
	defer C.quorate_outcome_free(outcome)
	return C.GoStringN((*C.char)(unsafe.Pointer(outcome.result)), C.int(outcome.result_size)), nil
}

func propose(node C.quorate_node, command string) (string, error) {
	var outcome *C.quorate_outcome
	var failure C.quorate_error
	bytes := []byte(command + "\x00") // so that it is not empty, and has an address
	status := C.quorate_node_propose(node, 1, unsafe.Pointer(&bytes[0]), C.size_t(len(command)), &outcome, &failure)
	return resultOf(status, outcome, &failure)
}

func read(node C.quorate_node) (string, error) {
	var outcome *C.quorate_outcome
	var failure C.quorate_error
	status := C.quorate_node_read(node, 1, C.QUORATE_READ_LINEARIZABLE, (*[0]byte)(C.askTotal), nil, &outcome, &failure)
	return resultOf(status, outcome, &failure)
}

// Proposes `count` commands from 100 goroutines, and returns the number of different results. Each
// waiting call uses a thread, so there must not be a goroutine for each command.
func race(node C.quorate_node, count int) int {
	var workers sync.WaitGroup
	var results sync.Map
	commands := make(chan struct{})
	for i := 0; i < 100; i++ {
		workers.Add(1)
		go func() {
			defer workers.Done()
			for range commands {
				if sum, err := propose(node, "1"); err == nil {
					results.Store(sum, true)
				}
			}
		}()
	}
	for i := 0; i < count; i++ {
		commands <- struct{}{}
	}
	close(commands)
	workers.Wait()
	different := 0
	results.Range(func(any, any) bool { different++; return true })
	return different
}

func open(directory, address string, words []string) (node C.quorate_node, err error) {
	// This struct is in Go memory, so it may only point to C memory.
	var config C.quorate_node_config
	C.quorate_node_config_init(&config)
	config.directory = C.CString(directory)
	config.address = C.CString(address)
	config.members = (*C.quorate_member)(C.calloc(C.size_t(len(words)), C.sizeof_quorate_member))
	members := unsafe.Slice(config.members, len(words))
	for _, word := range words {
		if word == "--new" {
			config.start = C.QUORATE_START_NEW
			continue
		}
		members[config.member_count] = C.quorate_member{id: C.uint64_t(config.member_count + 1), address: C.CString(word)}
		config.member_count++
	}
	machine := (*C.quorate_machine)(C.calloc(1, C.sizeof_quorate_machine))
	machine.version = C.QUORATE_ABI_VERSION
	machine.size = C.sizeof_quorate_machine
	machine.open = (*[0]byte)(C.openCounter)
	machine.apply = (*[0]byte)(C.applyToCounter)
	machine.snapshot = (*[0]byte)(C.saveCounter)
	machine.restore = (*[0]byte)(C.loadCounter)
	machine.close = (*[0]byte)(C.closeCounter)
	config.machine = machine
	config.no_forwarding = 1 // a follower refuses commands, and names the leader
	var failure C.quorate_error
	if C.quorate_node_open(&config, &node, &failure) != C.QUORATE_OK {
		err = errors.New(C.GoString(&failure.message[0]))
	}
	return node, err
}

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: counter_go DIRECTORY ADDRESS [--new] MEMBER_ADDRESS...")
		os.Exit(2)
	}
	node, err := open(os.Args[1], os.Args[2], os.Args[3:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "counter_go:", err)
		os.Exit(1)
	}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		command, argument, _ := strings.Cut(lines.Text(), " ")
		var answer string
		var err error
		switch command {
		case "add":
			answer, err = propose(node, argument)
		case "race":
			count, _ := strconv.Atoi(argument)
			answer = strconv.Itoa(race(node, count))
		default:
			answer, err = read(node)
		}
		if err != nil {
			answer = err.Error()
		}
		fmt.Println(answer)
	}
	C.quorate_node_close(node, nil)
}
