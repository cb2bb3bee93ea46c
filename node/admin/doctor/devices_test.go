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

func TestADeviceWithAWideNetwork(t *testing.T) {
	for address, want := range map[string]string{"10.0.0.0/8": "", "172.0.0.0/8": "Every host in 172.0.0.0/8", "10.1.0.40-11.2.0.50": "11.0.0.0/15"} {
		conf, _ := serverWith(t, "relay: {only: true}}\n---\nkind: Device\nname: scanner\nspec: {addresses: ["+address+"]")
		expectFinding(t, JudgeDevices(conf), want)
	}
}
