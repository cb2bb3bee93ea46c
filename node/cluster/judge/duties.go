package judge

// duty says why a node that may not write by itself may not make this change without a signature.
func duty(c Case) error { return unsigned(c) }
