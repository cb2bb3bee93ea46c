package doctor

import (
	"fmt"
	"testing"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

func TestAFindingIsComparedOnlyWithThoseOfItsObjects(t *testing.T) {
	var all []*doctorv1.Finding
	for i := range 1000 {
		object := fmt.Sprint("SMTPConnector/p", i)
		all = append(all, &doctorv1.Finding{Code: SmartHost, Result: Fail, Object: object}, &doctorv1.Finding{Code: LinkDown, Result: Fail, Object: object})
	}
	suspects, causeOf := suspectsAmong(all), causes(all)
	for i := 0; i < len(all); i += 2 {
		if n := len(suspects(all[i+1])); n > 2 || causeOf[all[i+1]] != all[i] {
			t.Fatalf("%v has %d suspects, and the cause %v", all[i+1], n, causeOf[all[i+1]])
		}
	}
}
