package node

import (
	"context"
	"crypto/ed25519"

	"granary.dev/granary/cmd/internal/nodekeys"
	"granary.dev/granary/gateway/auth"
)

// openReceiptKey loads the key that signs erasure receipts, from receipts.key_file or else from the encrypted
// store. It is a separate key, so that receipts stay valid when the token keys are rotated.
func (n *Node) openReceiptKey(ctx context.Context) error {
	if path := n.cfg.Receipts.KeyFile; path != "" {
		text, err := nodekeys.ReadReceiptKey(path)
		if err != nil {
			return configErrorf("receipts.key_file: %w", err)
		}
		n.receiptKey, err = parseReceiptKey(text)
		return err
	}

	text, err := n.secrets.Get(ctx, "receipt-signing-key", auth.NewKeyPEM)
	if err == nil {
		n.receiptKey, err = parseReceiptKey(text)
	}
	return err
}

// parseReceiptKey reports an invalid key as an error of the configuration.
func parseReceiptKey(text []byte) (ed25519.PrivateKey, error) {
	key, err := nodekeys.ParseReceiptKey(text)
	if err != nil {
		return nil, configErrorf("receipts.key_file: %w", err)
	}
	return key, nil
}

// receiptPublicKey returns the key that verifies receipts.
func (n *Node) receiptPublicKey() ed25519.PublicKey {
	public, _ := n.receiptKey.Public().(ed25519.PublicKey)
	return public
}
