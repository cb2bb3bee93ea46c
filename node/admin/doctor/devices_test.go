package doctor

import "testing"

func TestJudgeDevices(t *testing.T) {
	for server, want := range map[string]string{
		"relay: {only: true}":            "",
		"relay: {networks: [10.1.0.40]}": "no virtual server",
		"relay: {only: true}, connectionControl: {networks: [10.1.0.0/16]}": "no virtual server",
	} {
		conf, _ := serverWith(t, server+"}\n---\nkind: Device\nname: scanner\nspec: {addresses: [10.1.0.40]")
		expectFinding(t, JudgeDevices(conf), want)
	}
}
