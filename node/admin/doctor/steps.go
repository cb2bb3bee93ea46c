package doctor

// NextStep returns what remains to be done if the group is only a step of the setup, and nothing
// otherwise. Every correct first start has such findings, so people do not see them as warnings.
// They stay warnings in the API, and notices send them as standing advice.
func (g Group) NextStep() string {
	if g.Cause.GetResult() != Warn || len(g.Effects) > 0 {
		return ""
	}
	check, _ := Lookup(g.Cause.GetCode())
	return check.NextStep
}

// SplitSteps takes the next steps out of the standing advice.
func SplitSteps(all []Group) (advice, steps []Group) {
	for _, g := range all {
		if g.NextStep() == "" {
			advice = append(advice, g)
		} else {
			steps = append(steps, g)
		}
	}
	return advice, steps
}
