package nova

import (
	"context"
	"net/url"
	"strconv"
	"strings"
	"time"
)

const (
	deletedPageSize = 200
	maxDeletedPages = 25
	// maxBuildTime is how long a server is assumed to wait for a host before its owner gives up and deletes it.
	maxBuildTime = time.Hour
)

// DeletedSince returns the IDs of servers that were deleted since the given time, usually with two requests. The list
// may include older deletions, and is incomplete after thousands of deletions or while a cell is down. After an error
// it holds the IDs read so far.
func (c *Client) DeletedSince(ctx context.Context, since time.Time) ([]string, error) {
	changed, err := c.listDeleted(ctx, "changes-since="+url.QueryEscape(since.UTC().Format(time.RFC3339)), time.Time{})
	if err != nil {
		return changed, err
	}
	// If a server is deleted before it gets a host, Nova does not write updated_at or vm_state. The changes-since
	// filter therefore misses that server.
	unbuilt, err := c.listDeleted(ctx, "vm_state=building", since.Add(-maxBuildTime))
	return append(changed, unbuilt...), err
}

// listDeleted pages through the deleted servers, newest first. It stops at a server that was created before oldest.
func (c *Client) listDeleted(ctx context.Context, filter string, oldest time.Time) (ids []string, err error) {
	path, marker := "servers/detail?all_tenants=1&deleted=true&limit="+strconv.Itoa(deletedPageSize)+"&"+filter, ""
	for range maxDeletedPages {
		var page struct {
			Servers []struct {
				ID      string    `json:"id"`
				Status  string    `json:"status"`
				Created time.Time `json:"created"`
			} `json:"servers"`
			Links []struct{} `json:"servers_links"` // present if the page is full
		}
		if err := c.getJSON(ctx, path+marker, &page); err != nil {
			return ids, err
		}
		hasMore := false
		for _, s := range page.Servers {
			if s.Status == "DELETED" {
				ids = append(ids, strings.ToLower(s.ID))
			}
			marker, hasMore = "&marker="+url.QueryEscape(s.ID), len(page.Links) > 0 && !s.Created.Before(oldest)
		}
		if !hasMore {
			break
		}
	}
	return ids, nil
}
