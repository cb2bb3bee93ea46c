package doctor

import (
	"time"

	"github.com/postroad/postroad/store/directory"
)

// Devices is the code of the check of Device objects.
const Devices = "devices"

var devicesCheck = Check{Code: Devices, Area: World, Limit: time.Second, Passed: "Every device has a virtual server at which it can relay.",
	Impact: Advice, Title: "a device cannot relay, or its network is too wide",
	Explanation: "The check warns of a [device](../devices.md) that no virtual server lets relay, such as after a change of `relay.only` or " +
		"`connectionControl`. It also warns of a device with a public network that is wider than /16, or /32 for IPv6. " +
		"`postroadctl device list` shows the devices that are refused for other reasons."}

// JudgeDevices judges the devices of a configuration.
func JudgeDevices(conf *directory.Configuration) (found []Finding) {
	if len(conf.Devices()) == 0 {
		return []Finding{Skipped(Devices, "The configuration has no Device.")}
	}
	entrances := directory.NewEntrances(conf.VirtualServers())
	for _, d := range conf.Devices() {
		if len(entrances.Serving(d.Spec)) == 0 {
			found = append(found, Finding{Code: Devices, Result: Warn, Object: directory.KindDevice + "/" + d.Name,
				Text: "The device can relay at no virtual server.", Cure: "Edit the device: " + directory.NoEntrance + "."})
		}
		var wide []string
		for _, r := range directory.DeviceRanges(d.Spec) {
			for _, p := range r.Networks() {
				if isWideNetwork(p.String()) {
					wide = append(wide, p.String())
				}
			}
		}
		if len(wide) > 0 {
			found = append(found, Finding{Code: Devices, Result: Warn, Object: directory.KindDevice + "/" + d.Name,
				Text: "Every host in " + firstFew(wide) + " may relay, and that range includes public addresses of others.",
				Cure: "Narrow the addresses of the device to your own hosts."})
		}
	}
	return Shortened(found)
}
