package namematch

import (
	"slices"
	"strings"
	"sync"

	"github.com/mozillazg/go-pinyin"
)

// surnames holds the readings that characters have as a surname, where they have others too.
var surnames = map[string]string{
	"曾": "zeng", "单": "shan", "單": "shan", "解": "xie", "仇": "qiu", "区": "ou", "區": "ou", "查": "zha",
	"朴": "piao", "乐": "yue", "樂": "yue", "翟": "zhai", "覃": "qin", "缪": "miao", "繆": "miao", "盖": "ge",
	"蓋": "ge", "种": "chong", "秘": "bi", "召": "shao", "折": "she", "员": "yun", "繁": "po", "都": "du",
	"沈": "shen", "薄": "bo", "卜": "bu", "柏": "bai", "隗": "wei", "尉": "yu", "句": "gou", "黑": "he",
	"万俟": "mo qi", "长孙": "zhang sun", "澹台": "tan tai", "单于": "chan yu", "尉迟": "yu chi",
}

// The Han characters that names use: Unicode's basic block and extension A.
const firstHan, lastHan = 0x3400, 0x9fff

// reading returns a character's most common reading without its tone, with v for ü; "" if it has none.
func reading(r rune) string {
	if r < firstHan || r > lastHan {
		return ""
	}
	return readings()[r-firstHan]
}

// readings is indexed from firstHan. The library's own lookup is too slow for a whole directory.
var readings = sync.OnceValue(func() []string {
	all := make([]string, lastHan-firstHan+1)
	for i := range all {
		if found := pinyin.SinglePinyin(rune(firstHan+i), pinyin.NewArgs()); len(found) > 0 {
			all[i] = Fold(found[0])
		}
	}
	return all
})

// romanized returns the pinyin of a name's Han characters, by their common readings and by the surname's.
func romanized(name string) []string {
	var characters []rune
	var syllables []string
	for _, r := range name {
		if syllable := reading(r); syllable != "" {
			characters = append(characters, r)
			syllables = append(syllables, syllable)
		}
	}
	if len(syllables) == 0 {
		return nil
	}

	all := appendForms(nil, syllables)
	for length := 1; length <= min(2, len(characters)); length++ {
		if surname, ok := surnames[string(characters[:length])]; ok {
			all = appendForms(all, append(strings.Fields(surname), syllables[length:]...))
		}
	}
	return all
}

// appendForms adds lixiaoming, xiaomingli, lixm and lxm. Users type ü as v or as u, and input methods put apostrophes
// between the syllables.
func appendForms(all, syllables []string) []string {
	initials := make([]string, len(syllables))
	for i, syllable := range syllables {
		initials[i] = syllable[:1]
	}

	surname, given := syllables[:1], syllables[1:]
	for _, parts := range [][]string{syllables, slices.Concat(given, surname), slices.Concat(surname, initials[1:]), initials} {
		form := strings.Join(parts, "")
		for _, typed := range []string{form, strings.ReplaceAll(form, "v", "u"), strings.Join(parts, "'")} {
			if !slices.Contains(all, typed) {
				all = append(all, typed)
			}
		}
	}
	return all
}

// Readings is the pinyin table in the form that the web chat loads.
type Readings struct {
	Characters map[string]string `json:"characters"` // by syllable
	Surnames   map[string]string `json:"surnames"`   // syllables, separated by spaces; read-only
}

// AllReadings returns the table from which Spellings derives pinyin.
func AllReadings() Readings {
	all := Readings{Characters: map[string]string{}, Surnames: surnames}
	for i, syllable := range readings() {
		if syllable != "" {
			all.Characters[syllable] += string(rune(firstHan + i))
		}
	}
	return all
}
