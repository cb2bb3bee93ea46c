package doctor

// StewardFails returns the finding for something that the steward of a pod cannot do.
func StewardFails(text, cure string) Finding {
	return Finding{Code: Steward, Result: Fail, Text: sentence(text), Cure: cure}
}

// StewardWarns returns the finding for a loss that the steward of a pod has found.
func StewardWarns(text, cure string) Finding {
	return Finding{Code: Steward, Result: Warn, Text: text, Cure: cure}
}

// StewardDown returns the finding for a pod whose steward has ended.
func StewardDown() Finding {
	return StewardFails("The pod's steward does not run, so its member of etcd is down and its certificates are not renewed",
		"Run `kubectl describe pod`, and `kubectl logs --previous` for the container steward.")
}

// These sentences are shared by the cures for a pod, which must not work against its steward.
const (
	addToValues  = "Add the object to objects in the values of the chart."
	inPodLogs    = "`kubectl describe pod` and the logs of the pod's containers say why."
	checkPod     = "Check that the pod of this name runs."
	joinsAgain   = "delete its claim and then the pod, which joins again by itself."
	podReadable  = "The file must be a key of a Secret that is listed in secrets in the values of the chart."
	podWritable  = "Check that the pod's volume is mounted for writing, and that its storage class honours fsGroup. A pod can write only below /var/lib/postroad."
	inStewardLog = "The log of the pod's container steward says why"
)

// setInValues returns the steps that change a field of an object which the chart manages.
func setInValues(object, field, value string) string {
	return "set " + field + " of " + object + " to " + value + " in objects in the values of the chart, and run `helm upgrade`"
}
