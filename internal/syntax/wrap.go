package syntax

// Wrap breaks words into lines of at most width octets. The first line begins with first, and the
// others with rest. A word that is too long gets a line of its own.
func Wrap(words []string, first, rest string, width int) []string {
	lines := []string{first}
	for i, word := range words {
		last := &lines[len(lines)-1]
		switch {
		case i == 0:
			*last += word
		case len(*last)+1+len(word) > width:
			lines = append(lines, rest+word)
		default:
			*last += " " + word
		}
	}
	return lines
}
