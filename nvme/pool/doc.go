// Package pool manages NVMe drives that pass from one owner to the next and are erased in between.
package pool
