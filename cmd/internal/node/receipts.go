package node

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"

	"granary.dev/granary/gateway/auth"
)

// openReceiptKey loads the key that signs erasure receipts, from receipts.key_file or else from the encrypted
// store. It is a separate key, so that receipts stay valid when the token keys are rotated.
func (n *Node) openReceiptKey(ctx context.Context) error {
	if path := n.cfg.Receipts.KeyFile; path != "" {
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			if text, err = auth.NewKeyPEM(); err == nil {
				err = writeDurable(path, text)
			}
		}
		if err != nil {
			return configErrorf("receipts.key_file: %w", err)
		}
		n.receiptKey, err = parseReceiptKey(text)
		return err
	}
	text, err := n.storedSecret(ctx, "receipt-signing-key", auth.NewKeyPEM)
	if err == nil {
		n.receiptKey, err = parseReceiptKey(text)
	}
	return err
}

func parseReceiptKey(text []byte) (ed25519.PrivateKey, error) {
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, configErrorf("receipts.key_file: no PEM block found")
	}
	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, configErrorf("receipts.key_file: not a PKCS #8 key")
	}
	key, ok := parsed.(ed25519.PrivateKey)
	if !ok {
		return nil, configErrorf("receipts.key_file: not an Ed25519 key")
	}
	return key, nil
}

// receiptPublicKey returns the key that verifies receipts.
func (n *Node) receiptPublicKey() ed25519.PublicKey {
	public, _ := n.receiptKey.Public().(ed25519.PublicKey)
	return public
}
