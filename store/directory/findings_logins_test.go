package directory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

func TestPasswordIsKeptFromStrangersHosts(t *testing.T) {
	for space, held := range map[string]bool{
		"*": true, "*.com": true, "*.COM": true, "*.co.uk": true, "*.github.io": true, "*.ck": true, "*.рф": true,
		"example.com": false, "*.example.com": false, "*.example.co.uk": false, "X400:*": false,
	} {
		objs := decodeAll(t, firstSite+fmt.Sprintf(
			`{kind: SMTPConnector, name: out, spec: {addressSpaces: [%q], tls: required, credentials: {user: u, passwordFile: /p}}}`, space))
		if got := directory.HasLoginForAnyHost(objs[len(objs)-1].GetSmtpConnector()); got != held {
			t.Errorf("%s: held is %v", space, got)
		}
		if warnings := fmt.Sprint(directory.Warnings(objs)); strings.Contains(warnings, "["+directory.CodeLoginWithoutHost+"]") != held {
			t.Errorf("%s: the warnings are %s", space, warnings)
		}
	}
}
