sources = files(
  'subscription.cc',
  'subscription_set.cc',
)
