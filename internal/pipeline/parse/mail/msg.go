package mail

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Outlook stores a message as a compound file ([MS-OXMSG]): a stream for each property of variable length, one
// for all others, and a folder for each recipient and attachment.
const (
	msgValuePrefix      = "__substg1.0_"
	msgFixedStream      = "__properties_version1.0"
	msgRecipientPrefix  = "__recip_version1.0_#"
	msgAttachmentPrefix = "__attach_version1.0_#"
	msgEmbeddedFolder   = msgValuePrefix + "3701000d"
)

// msgFolder is a folder of the compound file.
type msgFolder struct {
	streams map[string]string // full paths, by name
	folders map[string]*msgFolder
}

// ParseMSG reads an Outlook message.
func ParseMSG(j *core.Job) (*pipeline.Parsed, error) {
	root := &msgFolder{}
	for _, path := range j.OLE.Names("") {
		f, names := root, strings.Split(path, "/")
		for _, name := range names[:len(names)-1] {
			if f.folders[name] == nil {
				if f.folders == nil {
					f.folders = map[string]*msgFolder{}
				}
				f.folders[name] = &msgFolder{}
			}
			f = f.folders[name]
		}
		if f.streams == nil {
			f.streams = map[string]string{}
		}
		f.streams[names[len(names)-1]] = path
	}
	r := msgReader{ole: j.OLE}
	if err := r.readNames(root.folders["__nameid_version1.0"]); err != nil {
		return nil, err
	}
	m, err := r.message(root, 32, 0)
	if err != nil {
		return nil, err
	}
	return parseMAPI(j, m, core.TypeMSG)
}

type msgReader struct {
	ole   *core.Compound
	named map[uint16]uint32 // ids of the named properties that are read
}

// readNames reads the ids that this file assigns to named properties, such as those of appointments and
// contacts.
func (r *msgReader) readNames(f *msgFolder) error {
	r.named = map[uint16]uint32{}
	if f == nil || f.streams[msgValuePrefix+"00030102"] == "" {
		return nil
	}
	data, err := r.ole.Read(f.streams[msgValuePrefix+"00030102"])
	for entry := range slices.Chunk(data, 8) {
		if len(entry) == 8 && entry[4]&1 == 0 { // by number, not by a string
			r.named[0x8000+binary.LittleEndian.Uint16(entry[6:])] = mapiNamed | binary.LittleEndian.Uint32(entry)
		}
	}
	return err
}

// message reads a message. header is the size of the header in its stream of fixed-length properties.
func (r *msgReader) message(f *msgFolder, header, depth int) (*mapiMessage, error) {
	if depth > core.MaxEmbeddingDepth {
		return nil, core.EmbeddedTooDeep()
	}
	props, err := r.properties(f, header)
	if err != nil {
		return nil, err
	}
	m := &mapiMessage{props: props}
	for _, name := range slices.Sorted(maps.Keys(f.folders)) {
		sub, isRecipient := f.folders[name], strings.HasPrefix(name, msgRecipientPrefix)
		if !isRecipient && !strings.HasPrefix(name, msgAttachmentPrefix) {
			continue
		}
		props, err := r.properties(sub, 8)
		if err != nil {
			return nil, err
		}
		if isRecipient {
			m.recipients = append(m.recipients, props)
		} else {
			m.attachments = append(m.attachments, r.attachment(sub, props, depth))
		}
	}
	return m, nil
}

func (r *msgReader) attachment(f *msgFolder, props mapiProperties, depth int) mapiAttachment {
	a := mapiAttachment{props: props}
	inner := f.folders[msgEmbeddedFolder]
	switch {
	case inner != nil && inner.streams[msgFixedStream] != "":
		a.message = func() (*mapiMessage, error) { return r.message(inner, 24, depth+1) }
	case inner != nil:
		a.load = func() ([]byte, error) {
			if path := cmp.Or(inner.streams["package"], inner.streams["contents"]); path != "" {
				return r.ole.Read(path)
			}
			return nil, core.Failf(core.ReasonUnsupported, "it is an embedded object; save it as a separate file")
		}
	case f.streams[msgValuePrefix+"37010102"] != "":
		a.load = func() ([]byte, error) { return r.ole.Read(f.streams[msgValuePrefix+"37010102"]) }
	}
	return a
}

// properties reads the properties of a folder, except for attachment data.
func (r *msgReader) properties(f *msgFolder, header int) (mapiProperties, error) {
	props := mapiProperties{}
	set := func(id, kind uint16, data []byte) {
		if named, ok := r.named[id]; ok {
			props[named] = mapiValue{kind, data}
		} else if len(props[uint32(id)].data) == 0 || kind == mapiUnicode && len(data) > 0 {
			props[uint32(id)] = mapiValue{kind, data}
		}
	}
	for name, path := range f.streams {
		tag, err := strconv.ParseUint(strings.TrimPrefix(name, msgValuePrefix), 16, 32)
		if name != msgFixedStream && (err != nil || tag>>16 == pidTagAttachDataBinary) {
			continue
		}
		data, err := r.ole.Read(path)
		if err != nil {
			return nil, err
		}
		if name != msgFixedStream {
			set(uint16(tag>>16), uint16(tag), data)
			continue
		}
		for entry := range slices.Chunk(data[min(header, len(data)):], 16) {
			if len(entry) == 16 &&
				(bytes.HasPrefix(entry, []byte{mapiInt32, 0}) || bytes.HasPrefix(entry, []byte{mapiTime, 0}) || bytes.HasPrefix(entry, []byte{mapiBool, 0})) {
				set(binary.LittleEndian.Uint16(entry[2:]), uint16(entry[0]), entry[8:])
			}
		}
	}
	return props, nil
}
