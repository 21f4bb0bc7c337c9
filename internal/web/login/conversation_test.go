package login

import (
	"testing"

	"github.com/msteinert/pam/v2"
)

func TestCodeAnswersThePromptsAfterThePassword(t *testing.T) {
	for code, want := range map[string]string{"": "ada,,secret,,secret,ada,", "123": "ada,,secret,,123,123,"} {
		respond, got := attempt{User: "ada", Password: "secret", Code: code}.conversation(), ""
		for _, style := range []pam.Style{pam.PromptEchoOn, pam.TextInfo, pam.PromptEchoOff, pam.ErrorMsg, pam.PromptEchoOff, pam.PromptEchoOn} {
			answer, _ := respond(style, "")
			got += answer + ","
		}
		if got != want {
			t.Errorf("with the code %q, the answers are %s; want %s", code, got, want)
		}
	}
}
