//go:build ignore

// Writes k3s's two formats with Go's standard library. README.md has the commands.
package main

import (
	"archive/zip"
	"crypto/aes"
	"crypto/cipher"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	if os.Args[1] == "zip" {
		header := must(zip.FileInfoHeader(must(os.Stat(os.Args[2]))))
		header.Method = zip.Deflate
		archive := zip.NewWriter(os.Stdout)
		must(must(archive.CreateHeader(header)).Write(must(os.ReadFile(os.Args[2]))))
		must(0, archive.Close())
		return
	}
	const password, salt = "only-for-tests", "0123456789abcdef"
	ca, nonce := must(os.ReadFile(os.Args[2])), make([]byte, 12)
	rand.Read(nonce)
	files := must(json.Marshal(map[string]any{"ServerCA": map[string]any{"Timestamp": time.Now(), "Content": ca}}))
	gcm := must(cipher.NewGCM(must(aes.NewCipher(must(pbkdf2.Key(sha1.New, password, []byte(salt), 4096, 32))))))
	must(0, os.WriteFile("token", fmt.Appendf(nil, "K10%x::server:%s\n", sha256.Sum256(ca), password), 0o600))
	name := sha256.Sum256([]byte(password))
	fmt.Printf("/bootstrap/%x %s:%s\n", name[:6], salt, base64.StdEncoding.EncodeToString(gcm.Seal(nonce, nonce, files, nil)))
}
