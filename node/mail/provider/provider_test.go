package provider

import "testing"

func TestHostsAreRecognised(t *testing.T) {
	for host, want := range map[string]string{
		"example-com.mail.protection.outlook.com":    "microsoft365-connector",
		"[Example-com.a-v1.MX.microsoft.]:25":        "microsoft365-connector",
		"smtp.hve.mx.microsoft:587":                  "microsoft365-hve",
		"smtp-hve.office365.com":                     "microsoft365-hve",
		"[smtp.office365.com]:587":                   "microsoft365-submission",
		"smtp.partner.outlook.cn":                    "microsoft365-submission",
		"email-smtp-fips.us-east-1.amazonaws.com":    "amazon-ses",
		"smtp-relay.gmail.com:465":                   "google-relay",
		"ec2-192-0-2-1.compute.amazonaws.com":        "",
		"smtp.gmail.com.example.net":                 "",
		"mail.protection.outlook.com.example.net:25": "",
		"[2001:db8::1]:25":                           "",
		"":                                           "",
	} {
		if got := OfHost(host).Name; got != want {
			t.Errorf("%q belongs to %q, want %q", host, got, want)
		}
	}
}

func TestAKnownHostCountsBeforeThePreset(t *testing.T) {
	if p := Of("microsoft365-submission", "[192.0.2.1]", "smtp.hve.mx.microsoft"); !p.InsideOnly || p.PasswordsEnd {
		t.Errorf("the host of High Volume Email is taken for %s", p.Name)
	}
	if p := Of("amazon-ses", "[192.0.2.1]"); p.Name != "amazon-ses" {
		t.Errorf("a private endpoint is taken for %q", p.Name)
	}
}
