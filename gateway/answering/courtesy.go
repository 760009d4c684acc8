package answering

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// maxCourtesyBytes is the length above which a message is taken for a question.
const maxCourtesyBytes = 100

// wordPattern matches a word in any script.
var wordPattern = lazyregexp.New(`[\pL\pN][\pL\pM\pN]*`)

// thanksIn matches a message that consists of a thanks and of filler words, all in lower case and followed by a space.
func thanksIn(thanks, filler string) *lazyregexp.Regexp {
	around := `(?:(?:ok|okay|super|` + thanks + `|` + filler + `) )*`
	return lazyregexp.New(`^` + around + `(?:` + thanks + `) ` + around + `$`)
}

type courtesy struct {
	pattern *lazyregexp.Regexp
	reply   string
}

var thanks = []courtesy{
	{
		thanksIn(
			`thanks|thank you|thankyou|thx|cheers`,
			`many|a lot|so much|very much|again|anyway|great|perfect|awesome|cool|nice|good|got it|no|bye|`+
				`for (?:the|your) (?:help|answer)|(?:that|this|it) (?:helps|helped|works|worked|s all|s it|(?:s|is|was) (?:very )?helpful)`,
		),
		"You're welcome!",
	},
	{thanksIn(`danke|dank|dankeschön`,
		`vielen|besten|schön|sehr|dir|ihnen|perfekt|alles klar|für die hilfe`), "Gern geschehen!"},
	{thanksIn(`merci`, `beaucoup|bien|parfait`), "Avec plaisir !"},
	{thanksIn(`gracias`, `muchas|mil|vale|perfecto`), "¡De nada!"},
	{thanksIn(`obrigad[oa]`, `muito|perfeito`), "De nada!"},
	{thanksIn(`grazie`, `mille|tante|perfetto`), "Prego!"},
	{thanksIn(`bedankt|dank je|dank u|dankjewel`, `wel`), "Graag gedaan!"},
	{thanksIn(`спасибо`, `большое`), "Пожалуйста!"},
	{thanksIn(`谢谢[你您]?`, `好的`), "不客气！"},
	{thanksIn(`ありがとう(?:ございます|ございました)?`, `どうも`), "どういたしまして！"},
}

// greetingIn matches a message that starts with a greeting, and has only further ones and filler words.
func greetingIn(greeting, filler string) *lazyregexp.Regexp {
	return lazyregexp.New(`^(?:` + greeting + `) (?:(?:` + greeting + `|` + filler + `) )*$`)
}

//nolint:misspell // the words are of many languages
var greetings = []courtesy{
	{
		greetingIn(`hi+|hiya|hello+|hey+|howdy|good (?:morning|afternoon|evening|day)|how are you|how s it going`,
			`there|all|everyone|again|granary|doing|today`),
		"Hello! What would you like to know?",
	},
	{
		greetingIn(
			`hallo|moin|servus|grüezi|grüß gott|guten (?:morgen|tag|abend)`,
			`zusammen|wie geht(?: e| )?s|dir|ihnen`,
		),
		"Hallo! Wie kann ich helfen?",
	},
	{greetingIn(`bonjour|bonsoir|salut|coucou`, `à tous|(?:comment )?ça va`), "Bonjour ! Que souhaitez-vous savoir ?"},
	{
		greetingIn(`hola|buenos d[ií]as|buenas(?: tardes| noches)?`, `a todos|qu[eé] tal|c[oó]mo est[aá]s?`),
		"¡Hola! ¿En qué puedo ayudar?",
	},
	{greetingIn(`olá|oi|bom dia|boa (?:tarde|noite)`, `tudo bem`), "Olá! Como posso ajudar?"},
	{greetingIn(`ciao|buongiorno|buonasera`, `a tutti|come (?:va|stai)`), "Ciao! Come posso aiutare?"},
	{greetingIn(`hoi|goede(?:morgen|middag|navond|ndag)`, `allemaal`), "Hallo! Waarmee kan ik helpen?"},
	{greetingIn(`cześć|witam|dzień dobry|dobry wieczór`, `wszystkim`), "Dzień dobry! W czym mogę pomóc?"},
	{greetingIn(`merhaba|selam|günaydın|iyi günler`, `nasılsın`), "Merhaba! Nasıl yardımcı olabilirim?"},
	{
		greetingIn(`привет|здравствуй(?:те)?|добрый (?:день|вечер)|доброе утро`, `всем|как дела`),
		"Здравствуйте! Чем могу помочь?",
	},
	{greetingIn(`مرحباً?|أهلاً?|السلام عليكم|صباح الخير`, `كيف حالك`), "مرحباً! كيف يمكنني المساعدة؟"},
	{greetingIn(`नमस्ते|नमस्कार`, `जी`), "नमस्ते! आप क्या जानना चाहते हैं?"},
	{greetingIn(`[你您]好[吗啊呀]?|(?:早上|下午|晚上)好`, `在吗`), "你好！请问有什么可以帮您？"},
	{greetingIn(`こんにちは|こんばんは|おはよう(?:ございます)?`, `お元気ですか`), "こんにちは！ご質問をどうぞ。"},
	{greetingIn(`안녕(?:하세요|하십니까)?`, `반갑습니다`), "안녕하세요! 무엇을 도와드릴까요?"},
}

// CourtesyReply returns the reply to a message that is only a greeting or thanks, or "".
func CourtesyReply(message string) string {
	if len(message) > maxCourtesyBytes {
		return ""
	}

	// "Hello?" is a greeting, but "thanks, that's it?" is a question.
	courtesies := greetings
	if !strings.ContainsAny(message, "?？") {
		courtesies = slices.Concat(greetings, thanks)
	}

	words := strings.Join(wordPattern.FindAllString(strings.ToLower(message), -1), " ") + " "
	for _, c := range courtesies {
		if c.pattern.MatchString(words) {
			return c.reply
		}
	}
	return ""
}
