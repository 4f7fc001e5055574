// Package spdy implements the server side of the SPDY/3.1 subset that Kubernetes clients use: the client opens all
// streams, their headers identify their purpose, and there is no flow control. An idle connection takes a few
// kilobytes, whereas a general implementation keeps a compressor of 600 kB for the replies' headers, which are empty.
//
//	conn.go        frames: reads them in one loop, writes them whole
//	stream.go      one stream: what has arrived and was not read yet
//	headers.go     the compressed headers
//	dictionary.go  the preset compression dictionary
package spdy
