// A `fencepost cluster` for one test. Copy this file.
package failover

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
)

type Cluster struct {
	BootstrapServers string `json:"bootstrap_servers"`
	ControlURL       string `json:"control_url"`
	CAFile           string `json:"ca_file"`
	t                *testing.T
}

// StartCluster runs a cluster until the test ends, and then fails the test unless the verdict is VALID.
func StartCluster(t *testing.T, options ...string) *Cluster {
	command := exec.Command("fencepost", append([]string{"cluster", "--json"}, options...)...)
	command.Stderr = os.Stderr
	input, _ := command.StdinPipe()
	output, _ := command.StdoutPipe()
	check(t, command.Start())
	cluster, lines := &Cluster{t: t}, json.NewDecoder(output)
	t.Cleanup(func() {
		var result struct {
			Verdict, Replay  string
			Violations, Gaps []struct{ Message string }
		}
		io.WriteString(input, "quit\n")
		lines.Decode(&result)
		if err := command.Wait(); err != nil {
			t.Errorf("fencepost: %v: %+v", err, result)
		}
	})
	check(t, lines.Decode(cluster))
	return cluster
}

// Request returns the answer of the control port, such as to ("POST", "/faults", "kill leader orders-0 for 3s").
func (c *Cluster) Request(method, path, body string) []byte {
	c.t.Helper()
	request, err := http.NewRequest(method, c.ControlURL+path, strings.NewReader(body))
	check(c.t, err)
	response, err := http.DefaultClient.Do(request)
	check(c.t, err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		c.t.Fatalf("%s %s: %s %v", method, path, answer, err)
	}
	return answer
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
