// The whole job of a user of Porcupine: read a history in JSON Lines, pair its events, and check it.
package main

import (
	"bufio"
	"encoding/json"
	"math"
	"os"
	"strings"

	"github.com/anishathalye/porcupine"
)

// Values stay text, because the models compare them as text. That is faster than decoding them.
type event struct {
	Time    int64           `json:"time"`
	Type    string          `json:"type"`
	F       string          `json:"f"`
	Process json.RawMessage `json:"process"`
	Key     json.RawMessage `json:"key"`
	Value   json.RawMessage `json:"value"`
}

func readJSONLines(path string) []porcupine.Operation {
	file, err := os.Open(path)
	if err != nil {
		panic(err)
	}
	defer file.Close()
	history := []porcupine.Operation{}
	open := map[int]porcupine.Operation{}
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var line event
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			panic(err)
		}
		if string(line.Process) == `"nemesis"` {
			continue
		}
		client := int(number(string(line.Process)))
		if line.Type == "invoke" {
			first, second, _ := strings.Cut(strings.Trim(string(line.Value), "[]"), ",")
			asked := input{line.F, string(line.Key), first, second}
			open[client] = porcupine.Operation{ClientId: client, Call: line.Time, Input: asked}
			continue
		}
		operation := open[client]
		delete(open, client)
		switch {
		case line.Type == "fail" || line.Type == "info" && line.F == "read":
			continue
		case line.Type == "info":
			operation.Return, operation.Output = math.MaxInt64, output{}
		case line.F == "cas":
			operation.Return, operation.Output = line.Time, output{true, "true"}
		default:
			operation.Return, operation.Output = line.Time, output{true, string(line.Value)}
		}
		history = append(history, operation)
	}
	return history
}
