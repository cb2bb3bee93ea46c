package winauth

import (
	"fmt"
	"os"
	"slices"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"github.com/postroad/postroad/store/secretfile"
)

// Keytab has the AES keys of a keytab file.
type Keytab struct {
	// Names are the principals that have such a key, like SMTPSVC/relay.corp.example@CORP.EXAMPLE.
	Names []string
	// Public says that every user of the host can read the file.
	Public bool

	keys []types.EncryptionKey
}

// ReadKeytab reads a keytab, which must have an AES key.
func ReadKeytab(path string) (*Keytab, error) {
	data, err := secretfile.Read(path)
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	var file keytab.Keytab
	if file.Unmarshal(data) != nil { // the library's error would quote the keys
		return nil, fmt.Errorf("%s is not a keytab, or is cut off", path)
	}
	k := &Keytab{Public: info.Mode()&0o004 != 0}
	for _, e := range file.Entries {
		if !isAES(e.Key.KeyType) {
			continue
		}
		k.keys = append(k.keys, e.Key)
		if !slices.Contains(k.Names, e.Principal.String()) {
			k.Names = append(k.Names, e.Principal.String())
		}
	}
	if len(k.keys) == 0 {
		return nil, fmt.Errorf("%s has no AES key", path)
	}
	return k, nil
}

func isAES(etype int32) bool {
	return etypeID.AES128_CTS_HMAC_SHA1_96 <= etype && etype <= etypeID.AES256_CTS_HMAC_SHA384_192
}
