package doctor

import (
	"github.com/postroad/postroad/store/directory"
)

// Devices is the code of the check of Device objects.
const Devices = directory.CodeDevices

var devicesCheck = Check{Code: Devices, Area: World, Limit: localLimit, Passed: "Every device has a virtual server at which it can relay.",
	Impact: Advice, Title: "a device cannot relay, or its network is too wide",
	Explanation: "The check warns of a [device](../devices.md) that no virtual server lets relay, such as after a change of `relay.only` or " +
		"`connectionControl`. It also warns of a device with a public network that is wider than /16, or /32 for IPv6. " +
		"`postroadctl device list` shows the devices that are refused for other reasons."}
