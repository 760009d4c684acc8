package usemulti

import "encoding/binary"

// trie maps strings to numbers. It is an array of 32-bit units, read where it lies:
//
//	bits 0–7    the byte that leads to this node
//	bit 8       the node ends a string, whose number is in its child by byte 0
//	bit 9       the offset counts in steps of 256
//	bits 10–30  offset: the children of node n lie around n ^ offset
//	bit 31      the unit is a number, in bits 0–30
type trie []byte

const (
	unitSize   = 4
	hasNumber  = 1 << 8
	isNumber   = 1 << 31
	labelBits  = isNumber | 0xff
	noPosition = ^uint32(0)
)

func (t trie) unit(at uint32) uint32 {
	if i := int(at) * unitSize; i+unitSize <= len(t) {
		return binary.LittleEndian.Uint32(t[i:])
	}
	return isNumber // matches no byte
}

// root is where the walk begins.
func (t trie) root() uint32 { return children(0, t.unit(0)) }

// step follows one byte from a position. It returns the next position, or noPosition if no string
// continues that way, and the number of the string that ends here, or -1.
func (t trie) step(at uint32, by byte) (next uint32, number int32) {
	at ^= uint32(by)
	unit := t.unit(at)
	if unit&labelBits != uint32(by) {
		return noPosition, -1
	}
	next = children(at, unit)
	if unit&hasNumber == 0 {
		return next, -1
	}
	return next, int32(t.unit(next) &^ isNumber)
}

func children(node, unit uint32) uint32 {
	return node ^ unit>>10<<(unit&(1<<9)>>6)
}
