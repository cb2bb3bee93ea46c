package health

// A bucket holds up to MostTokens, and gains one every TokenEvery ms. An empty one takes RefillTime ms to fill by itself.
const (
	MostTokens = 10
	TokenEvery = 10 * second
	RefillTime = MostTokens * TokenEvery
)

// Tokens is a token bucket, which accepted mail fills and failures drain. Its value is when it will be full (Unix ms), so the zero value is.
type Tokens int64

// Left is the number of tokens.
func (t Tokens) Left(now int64) int {
	return MostTokens - int((max(int64(t)-now, 0)+TokenEvery-1)/TokenEvery)
}

// At returns from when there are n tokens (Unix ms), unless one is earned or spent before.
func (t Tokens) At(n int) int64 { return int64(t) - int64(MostTokens-n)*TokenEvery }

// Spend takes a token. An empty bucket begins its wait anew.
func (t *Tokens) Spend(now int64) { *t = Tokens(min(max(int64(*t), now)+TokenEvery, now+RefillTime)) }

// Earn adds a token.
func (t *Tokens) Earn() { *t = max(*t-Tokens(TokenEvery), 0) }
