package store

import "context"

// CountUnbound returns the number of a project's ARQs that have no instance. The empty project selects ARQs without one.
func (s *Store) CountUnbound(ctx context.Context, project string) (int, error) {
	where, args := "project_id IS NULL", []any{}
	if project != "" {
		where, args = "project_id = ?", []any{project}
	}
	return queryRow[int](ctx, s, "CountUnbound", nil, "SELECT COUNT(*) FROM extended_accelerator_requests WHERE COALESCE(instance_uuid, '') = '' AND "+where, args...)
}
