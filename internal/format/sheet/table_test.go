package sheet

import (
	"bytes"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"muster/internal/fault"
)

var people = []Column{User, Password, DisplayName, Email, GivenName, FamilyName}

// show renders rows and problems, a line each.
func show(t *Table) string {
	var b strings.Builder
	for _, r := range t.Rows {
		fmt.Fprintf(&b, "%d:", r.Line)
		for _, c := range people {
			if v, ok := r.Values[c.Name]; ok {
				fmt.Fprintf(&b, " %s=%s", c.Name, v)
			}
		}
		b.WriteByte('\n')
	}
	for _, p := range t.Problems {
		fmt.Fprintf(&b, "%d! %s\n", p.Line, p.Text)
	}
	return b.String()
}

func reads(t *testing.T, raw string, o Options, want string) *Table {
	t.Helper()
	got, err := Read(strings.NewReader(raw), "people.csv", o)
	if err != nil {
		t.Fatalf("refused: %v", err)
	}
	if s := show(got); s != want {
		t.Errorf("got\n%swant\n%s", s, want)
	}
	return got
}

// form writes one list as a program would.
func form(separator string, ends ...string) string {
	end := "\r\n"
	if len(ends) > 0 {
		end = ends[0]
	}
	var b strings.Builder
	for _, row := range [][]string{{"user", "password", "display name"}, {"ja", "geheim123", "Jörg Weiß"}, {"zb", "Grüße 26", "Zoë, Büro"}, {"al", "geheim123", "Ann Lee"}} {
		for i, c := range row {
			if strings.Contains(c, separator) {
				row[i] = `"` + c + `"`
			}
		}
		b.WriteString(strings.Join(row, separator) + end)
	}
	return b.String()
}

const threePeople = "2: user=ja password=geheim123 name=Jörg Weiß\n3: user=zb password=Grüße 26 name=Zoë, Büro\n4: user=al password=geheim123 name=Ann Lee\n"

func TestForms(t *testing.T) {
	wide := func(s string) string {
		out, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(s)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	old := func(s string) string {
		out, err := charmap.Windows1252.NewEncoder().String(s)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	o := Options{Columns: people}
	for _, tc := range []struct {
		name, raw string
		o         Options
	}{
		{"commas", form(","), o},
		{"a byte-order mark", "\ufeff" + form(","), o},
		{"semicolons", "\ufeff" + form(";"), o},
		{"tabs in UTF-16", wide(form("\t")), o},
		{"line ends of old Macs", form(";", "\r"), o},
		{"line ends of Unix", form(";", "\n"), o},
		{"a named code page", old(form(";")), Options{Columns: people, Encoding: "windows-1252"}},
		{"emptied rows", form(",") + ",,\r\n  ,,\r\n\r\n", o},
		{"an emptied last column", strings.ReplaceAll(form(","), "\r\n", ",\r\n"), o},
		{"an emptied first column", strings.ReplaceAll("\n"+form(";", "\n"), "\n", "\n;")[1:], o},
		{"spaces around cells", strings.ReplaceAll(form(";"), ";", " ;\u00a0 "), o},
		{"a repeated heading", form(",") + "user,password,display name\n", o},
		{"comments", form(",") + "# it's \"me\n", o},
	} {
		t.Run(tc.name, func(t *testing.T) { reads(t, tc.raw, tc.o, threePeople) })
	}
	t.Run("Excel's line about the separator", func(t *testing.T) {
		reads(t, "sep=;\r\n"+form(";"), o, strings.NewReplacer("4:", "5:", "3:", "4:", "2:", "3:").Replace(threePeople))
	})
	t.Run("a title", func(t *testing.T) {
		got := reads(t, "Staff of ACME;;\r\n"+form(";"), o, strings.NewReplacer("4:", "5:", "3:", "4:", "2:", "3:").Replace(threePeople))
		if got.Heading != 2 || got.Format != "CSV with semicolons in UTF-8" {
			t.Errorf("heading on line %d, %s", got.Heading, got.Format)
		}
	})
	t.Run("no heading", func(t *testing.T) {
		_, raw, _ := strings.Cut(form(";"), "\n")
		reads(t, raw, o, strings.NewReplacer("2:", "1:", "3:", "2:", "4:", "3:").Replace(threePeople))
	})
}

// TestHeadings: the same two people, whatever the heading's language and order.
func TestHeadings(t *testing.T) {
	for _, heading := range []string{
		"user,password,name,e-mail", "Username,Password,Display Name,Email", "user name, Password ,name,Mail", "userid,passwd,Full Name,e-mail address",
		"Benutzer,Kennwort,Name,E-Mail", "Benutzername,Passwort,Anzeigename,E-Mail-Adresse", "Utilisateur,Mot de passe,Nom,Courriel", "Identifiant,mot de passe,nom complet,Adresse électronique",
		"Usuario,Contraseña,Nombre,Correo electrónico", "Utente,Password,Nome,Posta elettronica", "Utilizador,Palavra-passe,Nome,E-mail", "Usuário,Senha,Nome completo,Email",
		"Gebruiker,Wachtwoord,Naam,E-mail", "Użytkownik,Hasło,Imię i nazwisko,E-mail", "uzytkownik,haslo,nazwa,adres e-mail", "用户名,密码,姓名,邮箱", "使用者,密碼,顯示名稱,電子郵件", "ユーザー名,パスワード,氏名,メールアドレス",
		"Пользователь,Пароль,ФИО,Почта", "sAMAccountName,Password [Required],displayName,mail", "USER_ID,PASSWORD,DISPLAY-NAME,E_MAIL",
	} {
		t.Run(heading, func(t *testing.T) {
			const want = "2: user=anna password=geheim123 name=Anna Lee e-mail=a@corp.test\n3: user=bob password=pa;ss\n"
			reads(t, heading+"\nanna,geheim123,Anna Lee,a@corp.test\nbob,pa;ss\n", Options{Columns: people}, want)
			h := strings.Split(heading, ",")
			reads(t, strings.Join([]string{"Nr.", h[3], h[2], h[0], h[1]}, ";")+"\n1;a@corp.test;Anna Lee;anna;geheim123\n2;;;bob;\"pa;ss\"\n", Options{Columns: people}, want)
		})
	}
}

func TestColumns(t *testing.T) {
	withMail := User
	withMail.Instead = Email.Name
	for _, tc := range []struct {
		name, raw string
		columns   []Column
		want      string
	}{
		{"a name with a comma between semicolons", "jw;geheim;Weiß, Jörg\nal;geheim;Lee, Ann\n", people, "1: user=jw password=geheim name=Weiß, Jörg\n2: user=al password=geheim name=Lee, Ann\n"},
		{"a password with a semicolon between commas", "jw,ge;heim\n", people, "1: user=jw password=ge;heim\n"},
		{"a comment and a quoted cell", "# staff, 2026\n\"j,w\";geheim\n", people, "2: user=j,w password=geheim\n"},
		{"a line break in a name", "jw,geheim,\"Weiß,\r\nJörg\"\nal,x\n", people, "1: user=jw password=geheim name=Weiß, Jörg\n3: user=al password=x\n"},
		{"letters taken apart", "jw,Gru\u0308n,Jo\u0308rg\n", people, "1: user=jw password=Gru\u0308n name=Jörg\n"},
		{"given and family names", "Vorname;Nachname;Benutzer;Kennwort\nAnn;Lee;al;x\n", people, "2: user=al password=x given name=Ann family name=Lee\n"},
		{"an address in place of a user", "E-Mail,Password\na@corp.test,x\n", []Column{withMail, Password, Email}, "2: user=a@corp.test password=x e-mail=a@corp.test\n"},
		{"a column that is not ours", "#;Benutzer;Kennwort;Abteilung\n1;al;x;IT\n", people, "2: user=al password=x\n"},
		{"nothing", "", people, ""},
	} {
		t.Run(tc.name, func(t *testing.T) { reads(t, tc.raw, Options{Columns: tc.columns}, tc.want) })
	}
}

func TestBadRows(t *testing.T) {
	for _, tc := range []struct{ name, raw, want string }{
		{"no password", "a,x\nb,\nc\n", "2! the column \"password\" is empty\n3! the column \"password\" is empty\n"},
		{"a separator in a cell", "a,x,A\nb,x,Lee, Ann\n", "2! the row has 4 cells instead of 3"},
		{"a separator in a cell, with a heading", "user,password\nb,pa,ss\n", "2! the row has 3 cells instead of 2"},
		{"a quotation mark", "a,x\nb,x\"y\nc,\"x\nd,x\n", "2! unmatched quotation mark"},
		{"a lost letter", "a,x,J\ufffdrg\n", "1! the value in column \"name\" contains a character that was corrupted"},
		{"a shortened number", "\"4,91512E+11\",x\n", "1! the value in column \"user\" is a number that the spreadsheet shortened"},
		{"a line break in a user", "\"a\nb\",x\n", "1! the value in column \"user\" contains a line break"},
		{"a heading between rows", strings.Repeat("a,x\n", 30) + "user,password\n", "31! the row is a header"},
		{"rows above the heading", "a,x\nuser,password\nb,x\n", "1! the row is above the header in line 2"},
		{"a long cell", "a," + strings.Repeat("x", MaxCell+1) + "\n", "1! the value in column \"password\" is longer than 8192 bytes"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got, err := Read(strings.NewReader(tc.raw), "x.csv", Options{Columns: people})
			if err != nil {
				t.Fatal(err)
			}
			if s := show(got); !strings.Contains(s, tc.want) {
				t.Errorf("got\n%s", s)
			}
		})
	}
	reads(t, "a,\"x\nb,y\n", Options{Columns: people}, "2: user=b password=y\n1! unmatched quotation mark: quote the cell and double the mark, \"like \"\"this\"\"\"\n")
}

func TestRefused(t *testing.T) {
	old, err := charmap.Windows1252.NewEncoder().String("user;password;name\nal;pässword;Ann\njw;x;Jörg Weiß\n")
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		name, raw string
		o         Options
		want      string
		code      fault.Code
	}{
		{"a code page", old, Options{}, "line 2 has characters in an unknown encoding", fault.BadRequest},
		{"UTF-16 without a mark", "a\x00,\x00b\x00", Options{}, "add --encoding utf-16le", fault.BadRequest},
		{"a NUL character", "al,x\nb\x00o,y\n", Options{}, "line 2 has a NUL character", fault.BadRequest},
		{"no password column", "Benutzer;Name\nal;Ann\n", Options{}, `has no column "password"`, fault.BadRequest},
		{"a heading with an unknown word", "who,password\nal,x\n", Options{}, "if that line is data, add --no-heading", fault.BadRequest},
		{"two headings for a column", "Kennwort;Benutzer;Passwort\nx;al;y\n", Options{}, `"Kennwort" and "Passwort" may both be the column "password"`, fault.BadRequest},
		{"an old workbook", "\xd0\xcf\x11\xe0\xa1", Options{}, "an old Excel file (.xls)", fault.BadRequest},
		{"a web page", "<table><tr><td>a", Options{}, "a web page", fault.BadRequest},
		{"an unknown encoding", "a,b", Options{Encoding: "klingon"}, "unknown encoding", fault.BadRequest},
		{"too large", strings.Repeat("a,x\n", MaxBytes/4+1), Options{}, "larger than 128 MiB: split it", fault.TooLarge},
		{"too many cells", strings.Repeat(",", maxTextCells+1), Options{}, "cells: split the file", fault.TooLarge},
	} {
		t.Run(tc.name, func(t *testing.T) {
			tc.o.Columns = people
			_, err := Read(strings.NewReader(tc.raw), "x.csv", tc.o)
			if !fault.Is(err, tc.code) || !strings.Contains(fault.Public(err), tc.want) {
				t.Errorf("got %v", err)
			}
		})
	}
	reads(t, "who,password\nal,x\n", Options{Columns: people, NoHeading: true}, "1: user=who password=password\n2: user=al password=x\n")
}

// TestProblemsCanBeMended: what is written about bad rows is a table with the same columns.
func TestProblemsCanBeMended(t *testing.T) {
	for _, raw := range []string{"Kennwort;Benutzer\nx;al\n;jörg\npa;ss;zb\n", "al,x\njörg,\nzb,pa,ss,Zoë\n"} {
		first, err := Read(strings.NewReader(raw), "x", Options{Columns: people})
		if err != nil || len(first.Rows) != 1 || len(first.Problems) != 2 {
			t.Fatalf("%+v, %v", first, err)
		}
		first.Refuse(first.Rows[0], "is not welcome")
		var out bytes.Buffer
		if err := first.WriteProblems(&out); err != nil {
			t.Fatal(err)
		}
		again, err := Read(&out, "x", Options{Columns: people})
		if err != nil || len(again.Rows) != 1 || !maps.Equal(again.Rows[0].Values, first.Rows[0].Values) || len(again.Problems) != 2 || again.Problems[0].Text != first.Problems[0].Text {
			t.Errorf("after\n%q\ngot %+v, %v", raw, again, err)
		}
	}
}

// TestLargeTable: a list of 75,000 people, and lists that make a careless reader go over them again and again.
func TestLargeTable(t *testing.T) {
	for name, line := range map[string]string{"people": "u%d;geheim;\"Weiß, Jörg\"\n", "quotation marks": "u%d,\"x\"\"\n", "more of them": "u%d,x,\"\"\"\n"} {
		var b strings.Builder
		for i := range 75_000 {
			fmt.Fprintf(&b, line, i)
		}
		begun := time.Now()
		got, err := Read(strings.NewReader(b.String()), "x", Options{Columns: people})
		if err != nil || name == "people" && len(got.Rows) != 75_000 {
			t.Errorf("%s: %v", name, err)
		}
		t.Logf("%s: %v", name, time.Since(begun))
	}
}

func FuzzRead(f *testing.F) {
	f.Add([]byte(form(";")), "")
	f.Add([]byte("sep=;\na;\"b\n"), "")
	f.Add([]byte("\xff\xfea\x00,\x00b\x00"), "")
	f.Add([]byte("#,user,password\n1,J\xf6rg,x"), "")
	f.Add([]byte("a,\"x\n\"\"\nb,y"), "cp850")
	f.Fuzz(func(t *testing.T, raw []byte, encoding string) {
		got, err := Read(bytes.NewReader(raw), "x", Options{Columns: people, Encoding: encoding})
		if err != nil {
			if text := fault.Public(err); len(text) < 20 {
				t.Errorf("refused with %q", text)
			}
			return
		}
		for _, r := range got.Rows {
			if r.Values["user"] == "" || r.Values["password"] == "" || r.Line < 1 || plain(r.Values["user"]) == "user" && plain(r.Values["password"]) == "password" {
				t.Errorf("%q gave %+v", raw, r)
			}
		}
		if err := got.WriteProblems(&bytes.Buffer{}); err != nil {
			t.Errorf("%q: %v", raw, err)
		}
	})
}
