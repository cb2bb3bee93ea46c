package doctor

import (
	"cmp"
	"slices"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Fold merges the equal findings of several nodes, sorts them, and puts each effect behind its
// cause. The causes stand in the order of [Groups]. No fault is dropped.
//
// A finding is an effect of another if its check lists the other's code under Causes, the other is
// at least as serious, and the two are related. They are related if the effect names the object
// of the cause, as its own object or under DependsOn. A NodeWide cause is also related to the
// findings on its nodes, and to those that depend on the Server of such a node.
func Fold(findings []*doctorv1.Finding) []*doctorv1.Finding {
	place := make(map[string]int)
	for i, c := range Checks() {
		place[c.Code] = i
	}
	all := merge(findings)
	supersede(all)
	shareLoginFixes(all)
	slices.SortStableFunc(all, func(a, b *doctorv1.Finding) int {
		return cmp.Or(cmp.Compare(b.GetResult(), a.GetResult()), cmp.Compare(a.GetArea(), b.GetArea()),
			cmp.Compare(place[a.GetCode()], place[b.GetCode()]), cmp.Compare(a.GetObject(), b.GetObject()),
			slices.Compare(a.GetNodes(), b.GetNodes()), cmp.Compare(a.GetText(), b.GetText()))
	})
	causeOf := causes(all)
	effects := make(map[*doctorv1.Finding][]*doctorv1.Finding)
	for _, f := range all {
		if cause := causeOf[f]; cause != nil {
			f.CausedBy = cause.GetCode()
		}
		effects[causeOf[f]] = append(effects[causeOf[f]], f)
	}
	var ordered []*doctorv1.Finding
	var add func(cause *doctorv1.Finding)
	add = func(cause *doctorv1.Finding) {
		for _, f := range effects[cause] {
			ordered = append(ordered, f)
			add(f)
		}
	}
	add(nil)
	var ranked []*doctorv1.Finding
	for _, g := range Groups(ordered) {
		ranked = append(ranked, g.Findings()...)
	}
	return ranked
}

// merge returns copies of the findings, with those joined that differ only in their nodes. A
// check is not listed as passed if it found a fault or is unknown elsewhere, nor as one that does not
// apply if it ran elsewhere.
func merge(findings []*doctorv1.Finding) (all []*doctorv1.Finding) {
	type key struct {
		result                          doctorv1.Result
		code, object, text, cure, paste string
	}
	doubted, ran := make(map[string]bool), make(map[string]bool)
	for _, f := range findings {
		doubted[f.GetCode()] = doubted[f.GetCode()] || f.GetResult() >= Warn || Unknown(f)
		ran[f.GetCode()] = ran[f.GetCode()] || f.GetResult() != Skip
	}
	same := make(map[key]*doctorv1.Finding)
	for _, f := range findings {
		idle := f.GetResult() == Skip && f.GetObject() == "" && !Unknown(f)
		doubtedElsewhere := f.GetResult() == Pass && doubted[f.GetCode()]
		ranElsewhere := idle && ran[f.GetCode()]
		if doubtedElsewhere || ranElsewhere {
			continue
		}
		k := key{f.GetResult(), f.GetCode(), f.GetObject(), f.GetText(), f.GetCure(), f.GetPaste()}
		m := same[k]
		if m == nil {
			m = &doctorv1.Finding{Code: k.code, Area: f.GetArea(), Result: k.result, Object: k.object, Text: k.text, Cure: k.cure, Paste: k.paste}
			m.EndsUnixMs, m.Undecided = f.GetEndsUnixMs(), f.GetUndecided()
			m.Maintenance, m.OfDrainedGroup = f.GetMaintenance(), f.GetOfDrainedGroup()
			m.Pending, m.AuthenticationFailed = f.GetPending(), f.GetAuthenticationFailed()
			m.Outcome, m.LastError = f.GetOutcome(), f.GetLastError()
			same[k] = m
			all = append(all, m)
		}
		m.Remedy, m.Silence = cmp.Or(m.GetRemedy(), f.GetRemedy()), cmp.Or(m.GetSilence(), f.GetSilence())
		m.OfDrainedGroup = m.GetOfDrainedGroup() && f.GetOfDrainedGroup()
		m.Fault = cmp.Or(m.GetFault(), f.GetFault())
		m.Nodes = append(m.Nodes, f.GetNodes()...)
		m.DependsOn = append(m.DependsOn, f.GetDependsOn()...)
	}
	for _, m := range all {
		m.Nodes, m.DependsOn = union(m.Nodes, nil), union(m.DependsOn, nil)
	}
	return all
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// causes returns the first cause of each finding that has one.
func causes(all []*doctorv1.Finding) map[*doctorv1.Finding]*doctorv1.Finding {
	causeOf := make(map[*doctorv1.Finding]*doctorv1.Finding)
	follows := func(f, from *doctorv1.Finding) bool {
		for f != nil && f != from {
			f = causeOf[f]
		}
		return f != nil
	}
	suspects := suspectsAmong(all)
	for _, effect := range all {
		check, _ := Lookup(effect.GetCode())
		for _, i := range suspects(effect) {
			cause := all[i]
			if effect.GetResult() < Warn || cause.GetResult() < effect.GetResult() {
				break
			}
			explains := slices.Contains(check.Causes, cause.GetCode()) || effect.GetCode() == LinkDown && locksOut(cause)
			if explains && related(cause, effect) && !follows(cause, effect) {
				causeOf[effect] = cause
				break
			}
		}
	}
	return causeOf
}

// suspectsAmong returns a function that gives, in order, the places of the findings that can be [related] to an effect.
// Comparing all pairs would take seconds when a thousand connectors fail.
func suspectsAmong(all []*doctorv1.Finding) func(effect *doctorv1.Finding) []int {
	byObject := make(map[string][]int)
	wide := make(map[string][]int) // by code
	for i, f := range all {
		if f.GetResult() < Warn {
			continue
		}
		byObject[f.GetObject()] = append(byObject[f.GetObject()], i)
		if check, _ := Lookup(f.GetCode()); check.NodeWide {
			wide[f.GetCode()] = append(wide[f.GetCode()], i)
		}
	}
	return func(effect *doctorv1.Finding) []int {
		places := slices.Clone(byObject[effect.GetObject()])
		for _, object := range effect.GetDependsOn() {
			places = append(places, byObject[object]...)
		}
		check, _ := Lookup(effect.GetCode())
		for _, code := range check.Causes {
			places = append(places, wide[code]...)
		}
		slices.Sort(places)
		return places
	}
}

// locksOut reports whether a finding says that a smart host accepts no mail of our account. Only such holds have an outcome.
func locksOut(f *doctorv1.Finding) bool { return f.GetCode() == ProviderHold && f.GetOutcome() != nil }

func related(cause, effect *doctorv1.Finding) bool {
	names := func(object string) bool {
		return object != "" && (object == effect.GetObject() || slices.Contains(effect.GetDependsOn(), object))
	}
	if cause.GetCode() == effect.GetCode() { // Two faults of one object are two causes.
		return slices.Contains(effect.GetDependsOn(), cause.GetObject())
	}
	if names(cause.GetObject()) {
		return true
	}
	if check, _ := Lookup(cause.GetCode()); !check.NodeWide {
		return false
	}
	on := cause.GetNodes()
	seen := effect.GetNodes()
	elsewhere := slices.ContainsFunc(seen, func(n string) bool { return !slices.Contains(on, n) })
	return len(on) == 0 || len(seen) > 0 && !elsewhere || slices.ContainsFunc(on, func(n string) bool { return names(server(n)) })
}

// server returns the name of a node's object.
func server(node string) string { return "Server/" + node }
