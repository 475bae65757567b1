// Command answer tells each client of port 8080 the name of its pod.
package main

import (
	"log"
	"net"
	"os"
)

func main() {
	listener, err := net.Listen("tcp", ":8080")
	if err != nil {
		log.Fatal(err)
	}
	for {
		client, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		client.Write([]byte(os.Getenv("HOSTNAME")))
		client.Close()
	}
}
