package view

import (
	"bytes"
	"encoding/csv"
)

// CSV writes a file for a spreadsheet, in which every cell stays text or a number. A short row is filled up with empty cells.
func CSV(head []string, rows [][]string) []byte {
	file := bytes.NewBufferString("\ufeff") // without this mark, Excel does not read UTF-8
	w := csv.NewWriter(file)
	w.UseCRLF = true
	for _, cells := range append([][]string{head}, rows...) {
		row := make([]string, len(head))
		for i, c := range cells {
			row[i] = csvText(c)
		}
		_ = w.Write(row) // a buffer takes everything
	}
	w.Flush()
	return file.Bytes()
}
