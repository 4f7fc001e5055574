package static

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/client-go/kubernetes/scheme"
)

// utf16Text encodes the text with a byte order mark.
func utf16Text(order binary.AppendByteOrder, text string) string {
	out := order.AppendUint16(nil, 0xFEFF)
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// TestEncodings checks that the manifest of a static pod is accepted exactly if the API server
// would accept the same bytes, and read as the same pod.
func TestEncodings(t *testing.T) {
	text := "# füße 🚀\n" + manifest("a", "x")
	api := json.NewSerializerWithOptions(json.DefaultMetaFactory, scheme.Scheme, scheme.Scheme, json.SerializerOptions{Yaml: true})
	for name, data := range map[string]string{
		"UTF-8":                      text,
		"UTF-8 with byte order mark": "\uFEFF" + text,
		"UTF-16LE":                   utf16Text(binary.LittleEndian, text),
		"UTF-16BE":                   utf16Text(binary.BigEndian, text),
		"UTF-16LE, truncated":        utf16Text(binary.LittleEndian, text) + "a",
		"CRLF":                       strings.ReplaceAll(text, "\n", "\r\n"),
		"JSON with byte order mark":  "\uFEFF" + `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"},"spec":{"containers":[{"name":"c","image":"x"}]}}`,
		"Latin-1":                    strings.Replace(text, "ü", "\xFC", 1),
		"comments only":              "# nothing\n",
	} {
		obj, _, apiErr := api.Decode([]byte(data), nil, nil)
		pods, err := decode([]byte(data))
		if (err == nil) != (apiErr == nil) {
			t.Errorf("%s: static pod %v, API %v", name, err, apiErr)
			continue
		}
		if err == nil && (len(pods) != 1 || pods[0].Name != obj.(*v1.Pod).Name || pods[0].Spec.Containers[0].Image != "x") {
			t.Errorf("%s: read as %v", name, pods)
		}
	}
}

// TestEmptyDocuments checks that empty documents are skipped, and that a list without pods is valid.
func TestEmptyDocuments(t *testing.T) {
	for text, want := range map[string]int{
		"---\n---\n" + manifest("a", "x") + "---\n# end\n":              1,
		"---\r\n\r\n---\r\n" + manifest("a", "x") + "---\r\n":           1,
		utf16Text(binary.LittleEndian, "---\n---\n"+manifest("a", "x")): 1,
		"apiVersion: v1\nkind: PodList\nitems: []\n":                    0,
	} {
		if pods, err := decode([]byte(text)); err != nil || len(pods) != want {
			t.Errorf("%q: %d pods, %v", text, len(pods), err)
		}
	}
}
