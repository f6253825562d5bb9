package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/big"
	"os"
	"runtime"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/belfry-mq/belfry/broker/auth"
	"github.com/belfry-mq/belfry/broker/textfile"
)

// passwordHelp says where a password comes from.
const passwordHelp = "The password is asked for twice at a terminal, read from --password-file, or made with --generate. It has 8 to 32 characters\n" +
	"of at least three kinds: upper case letters, lower case letters, digits, special characters."

// passwordSource is where a command has a new password from. Why not from an argument: other users of the machine can read those, and
// shells keep them.
type passwordSource struct {
	file     string
	generate bool
}

func (s *passwordSource) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.file, "password-file", "", "`FILE` whose first line is the password; - reads it from standard input")
	cmd.Flags().BoolVar(&s.generate, "generate", false, "make a password and print it once")
}

// made returns the password if the command made it, and "" otherwise.
func (s *passwordSource) made(password string) string {
	if s.generate {
		return password
	}
	return ""
}

// read returns a password that the user may have.
func (s *passwordSource) read(cmd *cobra.Command, user string) (password string, err error) {
	switch {
	case s.generate && s.file != "":
		return "", usageError{errors.New("give --password-file or --generate, not both")}
	case s.generate:
		return generatePassword(user), nil
	case s.file == "-":
		password, err = firstLine(until(cmd.Context(), cmd.InOrStdin()), "standard input")
	case s.file != "":
		password, err = s.fromFile(cmd.ErrOrStderr())
	case terminal(cmd.InOrStdin()):
		password, err = askPassword(cmd, user)
	default:
		return "", usageError{errors.New("no password: without a terminal to ask at, give --password-file FILE or --generate")}
	}
	if err != nil {
		return "", err
	}
	if err := auth.CheckPassword(user, password); err != nil {
		return "", usageError{fmt.Errorf("the password cannot be used: %w", err)}
	}
	return password, nil
}

func (s *passwordSource) fromFile(errOut io.Writer) (string, error) {
	f, err := os.Open(s.file)
	if err != nil {
		return "", fmt.Errorf("cannot read the password: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", fmt.Errorf("cannot read the password: %w", err)
	}
	if info.Mode().IsRegular() && info.Mode().Perm()&0o077 != 0 && runtime.GOOS != "windows" {
		complain(errOut, fmt.Errorf("others than its owner may read %s, which holds a password: chmod 600 %s", s.file, s.file))
	}
	return firstLine(f, s.file)
}

// longestLine bounds what is read for a password.
const longestLine = 4096

// firstLine returns the one line that a source has, without its end.
func firstLine(r io.Reader, name string) (string, error) {
	b, err := io.ReadAll(io.LimitReader(textfile.Marked(r), longestLine+1))
	if err != nil {
		return "", fmt.Errorf("cannot read the password: %w", err)
	}
	line, more, _ := strings.Cut(string(b), "\n")
	line = strings.TrimSuffix(line, "\r")
	switch {
	case line == "":
		return "", usageError{fmt.Errorf("the first line of %s is empty: want the password there", name)}
	case len(b) > longestLine || strings.TrimSpace(more) != "":
		return "", usageError{fmt.Errorf("%s has more than one line: want the password alone", name)}
	}
	return line, nil
}

// generatePassword returns a password of 24 letters and digits, 142 bits of chance. Why no special characters: it stands in files of
// many formats, where they would need quotes.
func generatePassword(user string) string {
	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	for {
		b := make([]byte, 24)
		for i := range b {
			n, err := rand.Int(rand.Reader, big.NewInt(int64(len(letters))))
			if err != nil {
				panic("BUG: crypto/rand never fails: " + err.Error())
			}
			b[i] = letters[n.Int64()]
		}
		if auth.CheckPassword(user, string(b)) == nil {
			return string(b)
		}
	}
}

// askPassword asks for a password twice, without showing it.
func askPassword(cmd *cobra.Command, user string) (string, error) {
	in := cmd.InOrStdin().(*os.File) // terminal has looked
	var typed [2]string
	for i, prompt := range []string{fmt.Sprintf("New password for user %s: ", printable(user)), "Once more: "} {
		fmt.Fprint(cmd.ErrOrStderr(), prompt)
		text, err := readHidden(cmd.Context(), in)
		fmt.Fprintln(cmd.ErrOrStderr())
		if err != nil {
			return "", fmt.Errorf("cannot read the password: %w", err)
		}
		typed[i] = text
		if i == 0 {
			if err := auth.CheckPassword(user, text); err != nil {
				return "", usageError{fmt.Errorf("the password cannot be used: %w", err)}
			}
		}
	}
	if typed[0] != typed[1] {
		return "", usageError{errors.New("the two passwords differ")}
	}
	return typed[0], nil
}

// readHidden reads a line from a terminal that does not show it. The terminal shows what is typed again afterwards, also when the
// context ends before.
func readHidden(ctx context.Context, in *os.File) (string, error) {
	fd := int(in.Fd())
	before, err := term.GetState(fd)
	if err != nil {
		return "", err
	}
	type result struct {
		text []byte
		err  error
	}
	read := make(chan result, 1)
	go func() {
		text, err := term.ReadPassword(fd)
		read <- result{text, err}
	}()
	select {
	case r := <-read:
		return string(r.text), r.err
	case <-ctx.Done():
		return "", errors.Join(context.Cause(ctx), term.Restore(fd, before))
	}
}
