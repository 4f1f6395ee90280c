package missed

import (
	"cmp"
	"slices"
)

// texts are the email's own words in one of the web chat's languages.
type texts struct {
	Language, Subject, Intro, Open, Footer string

	external, message, mention, call string
}

var languages = []texts{
	{"en", "Unread in Muster chat: ", "You have unread messages.", "Open the chat",
		"Answer in the chat: a reply to this email reaches none of the senders. To change or stop these emails, open Settings in the chat.",
		"External", "New message", "You were mentioned", "Missed call"},
	{"de", "Ungelesen im Muster-Chat: ", "Sie haben ungelesene Nachrichten.", "Chat öffnen",
		"Antworten Sie im Chat: Eine Antwort auf diese E-Mail erreicht keinen der Absender. In den Einstellungen des Chats können Sie diese E-Mails ändern oder abbestellen.",
		"Extern", "Neue Nachricht", "Sie wurden erwähnt", "Verpasster Anruf"},
	{"es", "Sin leer en el chat de Muster: ", "Tiene mensajes sin leer.", "Abrir el chat",
		"Responda en el chat: una respuesta a este correo no llega a ningún remitente. Para cambiar o detener estos correos, abra la configuración del chat.",
		"Externo", "Mensaje nuevo", "Le han mencionado", "Llamada perdida"},
	{"fr", "Non lu dans le chat Muster : ", "Vous avez des messages non lus.", "Ouvrir le chat",
		"Répondez dans le chat : une réponse à cet e-mail ne parvient à aucun expéditeur. Pour modifier ou arrêter ces e-mails, ouvrez les paramètres du chat.",
		"Externe", "Nouveau message", "On vous a mentionné", "Appel manqué"},
	{"ja", "Muster チャットの未読: ", "未読メッセージがあります。", "チャットを開く",
		"返信はチャットで行ってください。このメールに返信しても送信者には届きません。メールの変更や停止は、チャットの設定で行えます。",
		"外部", "新着メッセージ", "メンションされました", "不在着信"},
	{"zh-CN", "Muster 聊天中的未读消息：", "您有未读消息。", "打开聊天",
		"请在聊天中回复：回复此邮件不会送达任何发送者。如需更改或停止这些邮件，请打开聊天中的设置。",
		"外部", "新消息", "有人提到了您", "未接来电"},
}

// textsIn returns English for a language that has no texts.
func textsIn(language string) texts {
	return languages[max(0, slices.IndexFunc(languages, func(t texts) bool { return t.Language == language }))]
}

func (t texts) name(c conversation) string {
	if c.External {
		return "[" + t.external + "] " + c.Name
	}
	return c.Name
}

func (t texts) line(m missedMessage) string {
	line := cmp.Or(m.Text, t.message)
	switch {
	case m.Call:
		line = t.call
	case m.Mention:
		line = cmp.Or(m.Text, t.mention)
	}

	if m.Nickname != "" {
		return m.Nickname + ": " + line
	}
	return line
}
