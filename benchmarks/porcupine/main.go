// Checks one benchmark history with Porcupine. Each history gets its own process, so its peak memory can be measured.
//
// Usage: main MODEL TIMEOUT_SECONDS REPEAT_SECONDS < HISTORY. Each line is one operation, with tab-separated fields:
// client, call, return (-1 for crashed), function, key, argument, second argument, result. Strings are not quoted.
// The check is repeated for REPEAT_SECONDS. Prints the mean CPU seconds of one check, over all threads, and the verdict.
//
// Or: main MODEL TIMEOUT_SECONDS file HISTORY.jsonl. This checks a file of Jepsen's events once, and prints the verdict.
// With `ported` in place of `file`, the file has Porcupine's operations, and the model is one of ported.go.
package main

import (
	"bufio"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"os"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/anishathalye/porcupine"
)

type input struct {
	f, key, first, second string
}

type output struct {
	known  bool
	result string
}

func number(text string) int64 {
	value, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		panic(err)
	}
	return value
}

func register(state, in, out any) (bool, any) {
	held, asked, answer := state.(string), in.(input), out.(output)
	switch asked.f {
	case "read":
		return !answer.known || answer.result == held, held
	case "write":
		return true, asked.first
	}
	if !answer.known {
		if held == asked.first {
			return true, asked.second
		}
		return true, held
	}
	if (held == asked.first) != (answer.result == "true") {
		return false, held
	}
	if held == asked.first {
		return true, asked.second
	}
	return true, held
}

func counter(state, in, out any) (bool, any) {
	value, asked, answer := state.(int64), in.(input), out.(output)
	if asked.f == "add" {
		return true, value + number(asked.first)
	}
	return !answer.known || number(answer.result) == value, value
}

func mutex(state, in, out any) (bool, any) {
	held := state.(bool)
	return held == (in.(input).f == "release"), !held
}

func queue(state, in, out any) (bool, any) {
	waiting, asked, answer := state.(string), in.(input), out.(output)
	if asked.f == "enqueue" {
		return true, waiting + asked.first + " "
	}
	if waiting == "" {
		return answer.result == "", waiting
	}
	end := strings.IndexByte(waiting, ' ')
	return waiting[:end] == answer.result, waiting[end+1:]
}

// The log's state: its values, each followed by a newline. An offset is a line number.
func log(state, in, out any) (bool, any) {
	values, asked, answer := state.([]string), in.(input), out.(output)
	if asked.f == "append" {
		return number(answer.result) == int64(len(values)), append(values[:len(values):len(values)], asked.first)
	}
	offset := number(asked.first)
	if offset >= int64(len(values)) {
		return answer.result == "", values
	}
	return values[offset] == answer.result, values
}

func sameLogs(one, other any) bool {
	a, b := one.([]string), other.([]string)
	if len(a) != len(b) {
		return false
	}
	for i := range a {
		if a[i] != b[i] {
			return false
		}
	}
	return true
}

// The string of one key, as in Porcupine's own tests.
func kv(state, in, out any) (bool, any) {
	held, asked, answer := state.(string), in.(input), out.(output)
	switch asked.f {
	case "get":
		return !answer.known || answer.result == held, held
	case "put":
		return true, asked.first
	}
	return true, held + asked.first
}

func hashed(state any) uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(state.(string)))
	return hash.Sum64()
}

func wholeMap(state, in, out any) (bool, any) {
	content, asked := state.(map[string]string), in.(input)
	fits, after := kv(content[asked.key], in, out)
	if asked.f == "get" {
		return fits, content
	}
	changed := make(map[string]string, len(content)+1)
	maps.Copy(changed, content)
	changed[asked.key] = after.(string)
	return true, changed
}

func hashedMap(state any) uint64 {
	var sum uint64
	for key, value := range state.(map[string]string) {
		sum ^= hashed(key + "\x00" + value)
	}
	return sum
}

func sameMaps(one, other any) bool {
	a, b := one.(map[string]string), other.(map[string]string)
	if len(a) != len(b) {
		return false
	}
	for key, value := range a {
		if b[key] != value {
			return false
		}
	}
	return true
}

func byKey(history []porcupine.Operation) [][]porcupine.Operation {
	return split(history, func(in any) string { return in.(input).key })
}

func split(history []porcupine.Operation, keyOf func(any) string) [][]porcupine.Operation {
	parts := map[string][]porcupine.Operation{}
	keys := []string{}
	for _, operation := range history {
		key := keyOf(operation.Input)
		if _, known := parts[key]; !known {
			keys = append(keys, key)
		}
		parts[key] = append(parts[key], operation)
	}
	sort.Strings(keys)
	split := [][]porcupine.Operation{}
	for _, key := range keys {
		split = append(split, parts[key])
	}
	return split
}

func model(name string) porcupine.Model {
	switch name {
	case "register":
		return porcupine.Model{Partition: byKey, Init: func() any { return "0" }, Step: register}
	case "counter":
		return porcupine.Model{Init: func() any { return int64(0) }, Step: counter}
	case "counters":
		return porcupine.Model{Partition: byKey, Init: func() any { return int64(0) }, Step: counter}
	case "mutex":
		return porcupine.Model{Init: func() any { return false }, Step: mutex}
	case "queue":
		return porcupine.Model{Init: func() any { return "" }, Step: queue}
	case "log":
		return porcupine.Model{Init: func() any { return []string{} }, Step: log, Equal: sameLogs}
	case "etcd":
		return porcupine.Model{Init: func() any { return "" }, Step: register}
	case "kv":
		return porcupine.Model{Partition: byKey, Init: func() any { return "" }, Step: kv, Hash: hashed}
	case "kv whole":
		return porcupine.Model{
			Init: func() any { return map[string]string{} }, Step: wholeMap, Equal: sameMaps, Hash: hashedMap}
	}
	panic("no model " + name)
}

func main() {
	words := map[porcupine.CheckResult]string{porcupine.Ok: "valid", porcupine.Illegal: "invalid", porcupine.Unknown: "unknown"}
	timeout := time.Duration(number(os.Args[2])) * time.Second
	if os.Args[3] == "ported" {
		verdict := porcupine.CheckOperationsTimeout(portedModel(os.Args[1]), readOperations(os.Args[4]), timeout)
		fmt.Println(strings.ToUpper(words[verdict]))
		return
	}
	if os.Args[3] == "file" {
		verdict := porcupine.CheckOperationsTimeout(model(os.Args[1]), readJSONLines(os.Args[4]), timeout)
		fmt.Println(strings.ToUpper(words[verdict]))
		return
	}
	history := []porcupine.Operation{}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(make([]byte, 1<<20), 1<<20)
	for lines.Scan() {
		fields := strings.Split(lines.Text(), "\t")
		operation := porcupine.Operation{
			ClientId: int(number(fields[0])), Call: number(fields[1]), Return: number(fields[2]),
			Input:  input{fields[3], fields[4], fields[5], fields[6]},
			Output: output{number(fields[2]) >= 0, fields[7]},
		}
		if operation.Return < 0 {
			operation.Return = math.MaxInt64
		}
		history = append(history, operation)
	}
	repeat, err := strconv.ParseFloat(os.Args[3], 64)
	if err != nil {
		panic(err)
	}
	verdict, runs, began := porcupine.Unknown, 0, cpuSeconds()
	for runs == 0 || cpuSeconds()-began < repeat {
		verdict = porcupine.CheckOperationsTimeout(model(os.Args[1]), history, timeout)
		runs++
	}
	fmt.Println((cpuSeconds()-began)/float64(runs), words[verdict])
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}
