image: zonewright.dev/busybox:1
# Required.
greeting:
