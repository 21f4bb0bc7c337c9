package readiness

import "fangnetz/internal/domxml"

// SizeOf and DisksOf remain until package daemon calls domxml itself.
var SizeOf, DisksOf = domxml.SizeOf, domxml.DisksOf
