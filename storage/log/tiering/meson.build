sources = files(
  'segment_upload.cc',
)
