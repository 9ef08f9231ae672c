// The models of ../ported_models.py, and the reader of the files of ../ported_histories.py.
package main

import (
	"bufio"
	"encoding/json"
	"os"

	"github.com/anishathalye/porcupine"
)

type fields struct {
	Op, Key                         string
	Value, Body, Match, Token, Tail int
	Done, Unknown                   bool
}

func intRegister(s, i, o any) (bool, any) {
	in, out := i.(*fields), o.(*fields)
	if in.Op == "write" {
		return true, in.Value
	}
	return out.Unknown || out.Value == s.(int), s
}

func objects(s, i, o any) (bool, any) {
	body, in, out := s.(int), i.(*fields), o.(*fields)
	switch in.Op {
	case "get":
		return out.Unknown || out.Body == body, s
	case "delete":
		return out.Unknown || out.Done == (body != 0), 0
	}
	if in.Match == 0 || in.Match == body {
		return out.Unknown || out.Done, in.Body
	}
	return out.Unknown || !out.Done, s
}

func when(legal bool, states ...any) []any {
	if legal {
		return states
	}
	return nil
}

func stream(s, i, o any) []any {
	at, in, out := s.([4]int), i.(*fields), o.(*fields) // tail, hash, token
	if in.Op == "read" {
		return when(out.Unknown || out.Tail == at[0] && out.Body == at[1], s)
	}
	fits, after := in.Match == 0 || in.Match == at[2], [4]int{at[0] + 1, (at[1]*31 + in.Body) % 1000000007, at[2]}
	if in.Token != 0 {
		after[2] = in.Token
	}
	if out.Unknown || !out.Done {
		return append(when(out.Unknown && fits, after), s)
	}
	return when(fits && out.Tail == after[0], after)
}

func lease(s, i, o any) []any {
	at, in, out := s.([4]int), i.(*fields), o.(*fields) // greatest token, older and newer holder, unseen grants
	after := at
	if in.Op == "grant" {
		full := min(at[1], 1)+min(at[2], 1)+at[3] >= 2
		if out.Unknown {
			after[3]++
			return append(when(!full, after), s)
		} else if !out.Done {
			return when(full, s)
		}
		return when(!full && out.Body > at[0], [4]int{out.Body, at[2], out.Body, at[3]})
	}
	if in.Token == at[1] {
		after[1] = 0
	} else if in.Token == at[2] {
		after[1], after[2] = 0, at[1]
	}
	if out.Unknown {
		return []any{s, after}
	}
	return when(out.Done == (after != at), after)
}

func boundedQueue(s, i, o any) (bool, any) {
	items, in, out := s.([4]int), i.(*fields), o.(*fields) // three items, and their number
	if in.Op == "take" {
		return out.Unknown || out.Body == items[0], [4]int{items[1], items[2], 0, max(items[3]-1, 0)}
	}
	fits := items[3] < 3
	if fits {
		items[items[3]] = in.Body
		items[3]++
	}
	return out.Unknown || out.Done == fits, items
}

func portedModel(name string) (model porcupine.Model) {
	zero, zeros := func() any { return 0 }, func() []any { return []any{[4]int{}} }
	switch name {
	case "register":
		model = porcupine.Model{Init: zero, Step: intRegister}
	case "objects":
		model = porcupine.Model{Init: zero, Step: objects}
	case "queue":
		model = porcupine.Model{Init: func() any { return [4]int{} }, Step: boundedQueue}
	case "stream":
		model = (&porcupine.NondeterministicModel{Init: zeros, Step: stream}).ToModel()
	case "lease":
		model = (&porcupine.NondeterministicModel{Init: zeros, Step: lease}).ToModel()
	}
	model.Partition = func(history []porcupine.Operation) [][]porcupine.Operation {
		return split(history, func(in any) string { return in.(*fields).Key })
	}
	return
}

func readOperations(path string) (history []porcupine.Operation) {
	file, err := os.Open(path)
	if err != nil {
		panic(err)
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		operation := porcupine.Operation{Input: &fields{}, Output: &fields{}}
		if err := json.Unmarshal(lines.Bytes(), &operation); err != nil {
			panic(err)
		}
		history = append(history, operation)
	}
	return
}
