# Tenants may choose a host, so that cases do not depend on the scheduler's choice.
"compute:servers:create:requested_destination": "@"
