package postfix

import (
	"path"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/migration/convert"
)

// exportOf is the file that holds the entries of a table that only Postfix can ask. It is empty for other tables.
func (v view) exportOf(spec string) string {
	switch kind, name, _ := strings.Cut(strings.TrimPrefix(spec, "proxy:"), ":"); kind {
	case "mysql", "pgsql", "sqlite", "ldap", "memcache", "mongodb", "socketmap", "tcp", "nis", "nisplus":
		if !path.IsAbs(name) {
			name = path.Join(v.main.get("config_directory"), convert.Name(kind+":"+name))
		}
		return name + ".export"
	}
	return ""
}

// readExport reads the lines that `postmap -q -` and SQL clients print. A key that several rows have gets all their values, as in Postfix.
func (v view) readExport(spec string) (*table, bool) {
	name := v.exportOf(spec)
	if name == "" {
		return nil, false
	}
	file, err := v.open(name)
	if err != nil {
		return nil, false
	}
	t := &table{name: name, index: map[string]*entry{}}
	for i, text := range physicalLines(file) {
		key, value := cutWord(strings.Trim(text, blanks))
		if old := t.index[strings.ToLower(key)]; old != nil && value != "" {
			old.value += "," + value
		} else if key != "" && key[0] != '#' {
			t.add(&entry{where: t.at(line{i + 1, text}), key: key, value: value}, value != "")
		}
	}
	v.Converted(strings.TrimPrefix(spec, "proxy:"), "read from "+name+"; later changes of the database have no effect")
	return t, true
}

// options reads the file that configures an SQL or LDAP table.
func (v view) options(spec string) map[string]string {
	_, name, _ := strings.Cut(strings.TrimPrefix(spec, "proxy:"), ":")
	file, _ := v.open(name)
	lines, _ := logicalLines(file)
	options := map[string]string{}
	for _, l := range lines {
		if name, value, ok := cutAssignment(l.text); ok {
			options[name] = value
		}
	}
	return options
}

var (
	simpleQuery = lazyregexp.New(`(?i)^SELECT\s+([^%]+?)\s+(FROM\s[^%]+?)\s+WHERE\s+((?:[^%]+\sAND\s+)?)([\w.` + "`" + `]+)\s*=\s*'%s'((?:\s+AND\s[^%]+?)?)\s*;?$`)
	notSimple   = lazyregexp.New(`(?i)\b(OR|UNION|LIMIT|DISTINCT|GROUP)\b`)
)

// exportCure says how to export a table.
func (v view) exportCure(spec string) string {
	spec = strings.TrimPrefix(spec, "proxy:")
	file := v.exportOf(spec)
	if file == "" {
		return "Export the entries into a text file, name it as texthash:FILE in your copy of main.cf, and convert again."
	}
	options := v.options(spec)
	if m := simpleQuery().FindStringSubmatch(options["query"]); m != nil && !notSimple().MatchString(m[0]) && options["result_format"]+options["domain"] == "" {
		kind, _, _ := strings.Cut(spec, ":")
		client := map[string]string{"mysql": "mysql -NB " + options["dbname"], "pgsql": "psql -AtF ' ' " + options["dbname"],
			"sqlite": "sqlite3 -tabs " + options["dbpath"]}[kind]
		return "On Postfix's host, run `" + client + " > " + file + "` with the query `SELECT " + m[4] + ", " + m[1] + " " + m[2] + " WHERE " +
			m[3] + m[4] + " <> ''" + m[5] + ";`. Then collect and convert again."
	}
	return "On Postfix's host, write all keys of the table into the file KEYS, and run `postmap -q - " + spec + " < KEYS > " + file +
		"`. Then collect and convert again."
}
