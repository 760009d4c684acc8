// Package secondfactor generates and checks the codes of members: those of an authenticator app (TOTP, RFC 6238), and
// recovery codes.
//
// An app's key is derived from the servers' pepper and a random id, and recovery codes are stored as keyed digests.
// Whoever gets only a tenant's journal can therefore compute no code. The package keeps no state: the tenant knows
// which codes are used up.
package secondfactor

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"fmt"
	"image"
	"image/draw"
	"image/png"
	"strings"
	"time"
	"unicode"

	"github.com/pquerna/otp/hotp"
	"github.com/pquerna/otp/totp"
)

const (
	keyBytes    = 20 // as RFC 4226 recommends
	stepSeconds = 30
	// maxDrift is the number of steps by which a code may be early or late.
	maxDrift = 1

	recoveryCodeCount  = 10
	recoveryCodeLength = 16 // characters of Base32, which are 80 bits

	qrPixels = 400
	qrMargin = 32 // scanners need a light border, also on a dark page
)

// Codes generates and checks the codes of one member.
type Codes struct {
	Pepper []byte
	Member string // the member's id, which unlike the tenant's name survives a restore
}

// Setup is what a member needs to add a key to their app.
type Setup struct {
	ID     string
	Secret string // in Base32
	URI    string
	QRCode []byte // PNG
}

// NewSetup generates a key. The app lists it under the name of the account.
func (c Codes) NewSetup(account string) (Setup, error) {
	id := rand.Text()
	key, err := totp.Generate(totp.GenerateOpts{Issuer: "Granary", AccountName: account, Secret: c.key(id)})
	if err != nil {
		return Setup{}, fmt.Errorf("secondfactor: generate a key: %w", err)
	}

	code, err := key.Image(qrPixels, qrPixels)
	if err != nil {
		return Setup{}, fmt.Errorf("secondfactor: draw a QR code: %w", err)
	}
	page := image.NewGray(code.Bounds().Inset(-qrMargin))
	draw.Draw(page, page.Bounds(), image.White, image.Point{}, draw.Src)
	draw.Draw(page, code.Bounds(), code, image.Point{}, draw.Src)

	var encoded bytes.Buffer
	err = png.Encode(&encoded, page)
	return Setup{ID: id, Secret: key.Secret(), URI: key.URL(), QRCode: encoded.Bytes()}, err
}

// Step returns the time step near now in which the key with an id gives a code, or 0 if there is none.
func (c Codes) Step(id, code string, now time.Time) (found int64) {
	code = normalize(code)
	secret := base32.StdEncoding.EncodeToString(c.key(id))

	// The latest match wins, so that a code which two steps share still works only once.
	present := now.Unix() / stepSeconds
	for step := present - maxDrift; step <= present+maxDrift; step++ {
		if hotp.Validate(code, uint64(step), secret) {
			found = step
		}
	}
	return found
}

// NewRecoveryCodes generates a set of recovery codes. It returns the texts for the member, and the digests for the tenant.
func (c Codes) NewRecoveryCodes() (codes, digests []string) {
	for range recoveryCodeCount {
		t := strings.ToLower(rand.Text()[:recoveryCodeLength])
		code := strings.Join([]string{t[:4], t[4:8], t[8:12], t[12:]}, "-")
		codes = append(codes, code)
		digests = append(digests, c.RecoveryDigest(code))
	}
	return codes, digests
}

// RecoveryDigest returns the stored form of a recovery code, or "" if the text does not have the length of one.
func (c Codes) RecoveryDigest(code string) string {
	if code = normalize(code); len(code) != recoveryCodeLength {
		return ""
	}
	return hex.EncodeToString(c.mac("granary recovery code 1", code))
}

func (c Codes) key(id string) []byte { return c.mac("granary second factor 1", id)[:keyBytes] }

func (c Codes) mac(purpose, text string) []byte {
	mac := hmac.New(sha256.New, c.Pepper)
	_, _ = mac.Write([]byte(purpose + "\x00" + c.Member + "\x00" + text))
	return mac.Sum(nil)
}

// normalize removes the case, spaces and hyphens with which people type a code.
func normalize(code string) string {
	isSeparator := func(r rune) bool { return r == '-' || unicode.IsSpace(r) }
	return strings.ToLower(strings.Join(strings.FieldsFunc(code, isSeparator), ""))
}
