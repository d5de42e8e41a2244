image: zonewright.dev/busybox:1
# Needed.
greeting:
