// Package remedies tests that an operator who follows only the printed remedy ends each problem.
package remedies
