// Package shellword quotes the arguments of the commands that messages recommend.
package shellword
