package directory

import directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"

// Most tests write their objects as YAML. Package document reads it and imports this package,
// so those tests are in directory_test and reach private names through this file.

const (
	KeepersInGroup = keepersInGroup
	MaxAddresses   = maxAddresses
	MaxListed      = maxListed
	WeekQuarters   = weekQuarters
)

var (
	BridgeheadFields = bridgeheadFields
	Check            = func(all []*Object) (problems, warnings []Problem) { return Validate(all), Warnings(all) }
	NamesOf          = namesOf[*directoryv1.Server]
	ValidPort        = validPort
)

func CheckMailRule(r *directoryv1.MailRule) (problems, warnings []Problem) {
	c := newChecker(nil)
	c.mailRule(r)
	return c.problems, c.warnings
}
