version: v2
modules:
  - path: proto
lint:
  use: [STANDARD]
breaking:
  # A field may become optional, because its encoding stays the same.
  use: [FILE, FIELD_WIRE_JSON_COMPATIBLE_CARDINALITY]
  except: [FIELD_SAME_CARDINALITY]
