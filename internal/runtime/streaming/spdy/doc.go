// Package spdy implements the server side of the SPDY/3.1 subset that Kubernetes clients use: only the client opens
// streams, headers identify each stream's purpose, and there is no flow control. An idle connection needs only a few
// kilobytes. General-purpose implementations keep a 600 kB header compressor per connection, which is unnecessary here
// because replies have no headers.
//
//	conn.go        frames: reads them in one loop, writes them whole
//	stream.go      one stream: what has arrived and was not read yet
//	headers.go     the compressed headers
//	dictionary.go  the preset compression dictionary
package spdy
