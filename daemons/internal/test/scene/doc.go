// Package scene has the situations and checks that several packages of system tests share. It builds on package testcloud.
//
// A [Bay] is one host whose hardware changes. An [Evacuation] is a server that leaves its host. A [Recovery] is a cloud whose
// database goes back to a backup.
package scene
