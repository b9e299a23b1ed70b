// SPDX-License-Identifier: Apache-2.0
//
// Calls in JSON over HTTP. Besides the meaning of an answer, its form is checked: names, numbers as text, and no fields
// with default values, as the JSON format of protobuf has them.

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"reflect"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

var httpClient = &http.Client{Timeout: patience}

func askInJSON(address string, method protoreflect.MethodDescriptor, request, answer proto.Message, protoNames bool) error {
	route := proto.GetExtension(method.Options(), annotations.E_Http).(*annotations.HttpRule)
	body, err := protojson.MarshalOptions{UseProtoNames: protoNames}.Marshal(request)
	if err != nil {
		return err
	}
	found, err := httpClient.Post("http://"+address+route.GetPost(), "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer found.Body.Close()
	if body, err = io.ReadAll(found.Body); err != nil {
		return err
	}
	if found.StatusCode != http.StatusOK {
		return errorInJSON(found.StatusCode, body)
	}
	if method.IsStreamingServer() {
		line := struct{ Result json.RawMessage }{}
		if err := json.Unmarshal(body, &line); err != nil {
			return fmt.Errorf("%w: %s", err, body)
		}
		body = line.Result
	}
	if err := protojson.Unmarshal(body, answer); err != nil {
		return fmt.Errorf("%w: %s", err, body)
	}
	usual, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(answer)
	if err == nil && !reflect.DeepEqual(decoded(usual), decoded(body)) {
		return fmt.Errorf("the JSON is not that of protobuf:\n%s\nand not\n%s", body, usual)
	}
	return err
}

func errorInJSON(httpStatus int, body []byte) error {
	found := struct {
		Code    codes.Code
		Message string
	}{}
	if err := json.Unmarshal(body, &found); err != nil {
		return fmt.Errorf("HTTP status %d: %s", httpStatus, body)
	}
	// Clients of etcd 3.5 read the text from another field, which the tested server may add.
	if fields := decoded(body).(map[string]any); fields["error"] != nil && fields["error"] != found.Message {
		return fmt.Errorf("HTTP status %d, with two texts: %s", httpStatus, body)
	}
	return status.Errorf(found.Code, "%s (HTTP status %d)", found.Message, httpStatus)
}

func decoded(body []byte) (value any) {
	if json.Unmarshal(body, &value) != nil {
		return string(body)
	}
	return value
}
